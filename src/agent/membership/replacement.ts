/**
 * Performs the steps that `decideJoin` chooses. Each step starts from a new survey, so a crash at any point needs no
 * recovery. Pure: the simulator runs this class with its own cluster and clock.
 */

import type { Registrant } from "#discovery-api/client/registration/rules.ts";
import type { JoinRecord } from "#discovery-api/health/join-record.ts";
import { formatMemberLabel, listVoters, sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { formatDuration } from "#lib/flags/flags.ts";
import { MSG } from "#lib/log/log-messages.ts";
import {
  decideJoin,
  decidePromotion,
  decideStalledRemoval,
  findJoiningLearner,
  type JoinDecision,
  type Newcomer,
} from "../rules/membership/decide-join.ts";
import { type AssessedSurvey, assessSurvey, hasUnheardMember } from "../rules/membership/liveness.ts";
import type { Admission, JoinLock, RunningCluster, Survey } from "../rules/membership/survey.ts";
import { type LearnerEvidence, type LearnerWatch, watchLearner } from "../rules/membership/watch-learner.ts";
import { createWaitLog, type JoinClock, type JoinLogger } from "../rules/wait-log.ts";

/** The pause between two surveys. */
export const POLL_MS = 1000;
/** A member change is not sent once its survey is older than this. */
export const SURVEY_VALID_MS = 10_000;
/** The TTL of the lock's lease. A machine that crashes while it holds the lock blocks the others for this long. */
export const LOCK_TTL_SECONDS = 15;
/** A machine that has removed its own learner leaves the vacancy to the others for at least this long. */
const YIELD_MS = 5000;
/** A new learner usually catches up within moments, so its first attempts to be promoted follow each other quickly. */
const PROMOTION = { quickForMs: 5000, pauseMs: 250 };

export type ProbeLearner = (learner: ReportedMember, seen: Survey) => Promise<LearnerEvidence>;

export type JoinOutcome =
  | ({ readonly type: "added" } & Admission)
  | { readonly type: "full"; readonly reason: string; readonly members: readonly ReportedMember[] };

/**
 * Hooks for the checks during a join. Each may throw an EnvironmentError to make the machine wait, or any other error
 * to end the join.
 */
export interface JoinChecks {
  /** Runs outside the lock. */
  beforeStep(seen: AssessedSurvey, step: JoinDecision["type"]): Promise<void>;
  afterFailedSurvey(): Promise<void>;
}

export class Replacement {
  readonly #cluster: RunningCluster;
  readonly #clock: JoinClock;
  readonly #logger: JoinLogger;
  readonly #probe: ProbeLearner | undefined;
  #seen: AssessedSurvey | undefined;
  #learner: LearnerWatch | undefined;
  #isAddRejected = false;
  #yieldMs = 0;
  #vacantSinceMs: number | undefined;
  /**
   * The learner whose keys have matched a voter's. Hashing can take longer than a survey is valid, so it is not
   * repeated.
   */
  #comparedId: string | undefined;
  /** The learner whose keys differed when they were last compared. */
  #differingId: string | undefined;

  /** @param probe If it is omitted, no learner is promoted or counts as stalled. */
  constructor(cluster: RunningCluster, clock: JoinClock, logger: JoinLogger, probe?: ProbeLearner) {
    this.#probe = probe;
    this.#cluster = cluster;
    this.#clock = clock;
    this.#logger = logger;
  }

  /**
   * Waits, without a time limit, until this machine has been added or is not needed.
   * @param readSize Reads the token again under the lock, because a shrink lowers the size before it opens a vacancy.
   */
  join(
    self: Newcomer,
    readSize = () => Promise.resolve(self.size),
    checks?: JoinChecks,
  ): Promise<JoinOutcome> {
    const wait = createWaitLog(this.#logger, this.#clock.now);
    const onFailure = (error: EnvironmentError): void => {
      if (error.code === "unhealthy") this.#isAddRejected = true;
      wait(error.message);
    };
    return poll(this.#clock, onFailure, async () => {
      const seen = await this.#surveyWithLearner().catch(async (error: unknown) => {
        if (error instanceof EnvironmentError) await checks?.afterFailedSurvey();
        throw error;
      });
      const decision = this.#decide(self, seen);
      const { type, reason } = decision;
      await checks?.beforeStep(seen, type);
      if (type === "full")
        return hasUnheardMember(seen) ? undefined : { type, reason, members: seen.members };
      if (type === "wait") {
        wait(reason, decision.leftMs);
        if (!(await this.#sleepUntilReplaceable(seen, decision.leftMs))) return undefined;
        await checks?.beforeStep(seen, "remove");
      }
      return withClusterLock(this.#cluster, async (lock) => {
        self = { ...self, size: await readSize() };
        return this.#changeMembers(self, lock);
      });
    });
  }

  /**
   * Sleeps until a silent member may be replaced, if that moment would come before another survey could finish. A
   * survey takes seconds while a machine is off, so one more would only delay the replacement. The survey under the
   * lock makes the final decision.
   * @returns whether the time is up.
   */
  async #sleepUntilReplaceable(
    { startMs, endMs }: AssessedSurvey,
    leftMs: number | undefined,
  ): Promise<boolean> {
    if (leftMs === undefined) return false;
    const dueMs = startMs + leftMs;
    const { now, sleep } = this.#clock;
    if (dueMs - now() > POLL_MS + (endMs - startMs)) return false;
    if (dueMs > now()) await sleep(Math.ceil(dueMs - now()));
    return true;
  }

  /** Completes this machine's join after its member has started, and retries until no step is left. */
  async finish(self: Registrant): Promise<void> {
    const wait = createWaitLog(this.#logger, this.#clock.now, "waiting to become a voting member");
    const attempt = (): Promise<boolean> => this.#tryFinish(self).then(() => true);
    const { now } = this.#clock;
    const quickUntilMs = now() + PROMOTION.quickForMs;
    const sleep = (ms: number): Promise<void> =>
      this.#clock.sleep(now() < quickUntilMs ? PROMOTION.pauseMs : ms);
    await poll({ now, sleep }, ({ message }) => wait(message), attempt);
  }

  /** One attempt of `finish`. @throws EnvironmentError if a step is left. */
  async #tryFinish(self: Registrant): Promise<void> {
    if (findJoiningSelf(self, await this.#surveyWithLearner()) === undefined) return;
    await withClusterLock(this.#cluster, async (lock) => {
      const seen = await this.survey();
      const member = findJoiningSelf(self, seen);
      if (member !== undefined) await this.#promote(member, seen, lock);
    });
  }

  /** Looks at the joining learner once, and removes it if it has stalled. @throws the errors of RunningCluster. */
  async removeStalledLearner(replaceAfterMs: number): Promise<void> {
    if (decideStalledRemoval(await this.#surveyWithLearner(), replaceAfterMs) === undefined) return;
    await withClusterLock(this.#cluster, async (lock) => {
      const seen = await this.survey();
      const decision = decideStalledRemoval(seen, replaceAfterMs);
      if (decision === undefined) return;
      const { record } = seen;
      await lock.write(record);
      await this.#cluster.remove(decision.member.id, this.#getChangeTimeoutMs(seen));
      this.#logRemoval(decision);
      await lock.write(record !== undefined && record.voters > 0 ? { ...record, step: "done" } : undefined);
    });
  }

  /**
   * Surveys the cluster and probes the joining learner. Never call it under the lock, because a call to a blocked port
   * takes seconds.
   */
  async #surveyWithLearner(): Promise<AssessedSurvey> {
    const seen = await this.survey();
    const member = findJoiningLearner(seen);
    const previous = this.#learner;
    this.#learner = undefined;
    // Do not watch the learner during an alarm. The alarm blocks its promotion, which must not count as a stall.
    if (member === undefined || this.#probe === undefined || seen.alarm !== undefined)
      return { ...seen, learner: undefined };
    const isSilent = seen.liveness.get(member.id)?.type === "silent";
    const { calls, position } = isSilent
      ? { calls: [], position: undefined }
      : await this.#probe(member, seen);
    // If the learner's keys differ from the voters', applying more entries does not count as progress.
    const evidence = { calls, position: member.id === this.#differingId ? {} : position };
    this.#learner = watchLearner(previous, member.id, evidence, this.#clock.now());
    return { ...seen, learner: this.#learner };
  }

  async survey(): Promise<AssessedSurvey> {
    const previous = this.#seen;
    // Clear this first, so that a failed survey restarts the observation. Silence counts only while there is a quorum.
    this.#seen = undefined;
    const startMs = this.#clock.now();
    const survey = await this.#cluster.survey();
    const isContinued =
      previous !== undefined && previous.connection === survey.connection && previous.term === survey.term;
    this.#isAddRejected &&= isContinued;
    if (!isContinued) this.#learner = undefined;
    this.#seen = assessSurvey(isContinued ? previous : undefined, {
      ...survey,
      startMs,
      endMs: this.#clock.now(),
    });
    const isRecent = this.#learner !== undefined && startMs - this.#learner.atMs <= SURVEY_VALID_MS;
    return { ...this.#seen, learner: isRecent ? this.#learner : undefined };
  }

  #decide(self: Newcomer, seen: AssessedSurvey): JoinDecision {
    const decision = decideJoin(self, seen, this.#isAddRejected);
    // The back-off starts again with each new vacancy. Otherwise two broken machines could take turns filling it.
    this.#vacantSinceMs = decision.type === "add" ? (this.#vacantSinceMs ?? seen.startMs) : undefined;
    const yieldMs = Math.max(this.#yieldMs, self.stepBackMs ?? 0);
    if (this.#vacantSinceMs === undefined || seen.startMs - this.#vacantSinceMs >= yieldMs) return decision;
    return {
      type: "wait",
      reason: `this machine's last attempt failed, so other machines may go first for ${formatDuration(yieldMs)}`,
    };
  }

  /**
   * Performs member changes under the lock. The lock is held from a removal until the addition, so that no other
   * machine takes the vacancy.
   */
  async #changeMembers(self: Newcomer, lock: JoinLock): Promise<JoinOutcome | undefined> {
    for (;;) {
      const seen = await this.survey();
      const decision = this.#decide(self, seen);
      if (decision.type === "add") return this.#add(self, seen, lock);
      if (decision.type === "wait" || decision.type === "full") return undefined;
      const { type, member } = decision;
      if (type === "promote") await this.#promote(member, seen, lock);
      else {
        // For a learner, keep the existing record: if the removal fails and the learner comes back, it still needs that
        // record.
        await lock.write(member.isLearner ? seen.record : buildJoinRecord("remove", self, seen));
        await this.#cluster.remove(member.id, this.#getChangeTimeoutMs(seen));
        this.#isAddRejected = false;
        // Back off after removing our own learner. Otherwise a machine that fails at every start would block the
        // vacancy with one new learner after another.
        if (member.isLearner && sharesUrl(member, self)) this.#yieldMs = YIELD_MS;
        this.#logRemoval(decision);
      }
    }
  }

  async #add(self: Newcomer, seen: AssessedSurvey, lock: JoinLock): Promise<JoinOutcome> {
    await lock.write(buildJoinRecord("add", self, seen));
    const admission = await this.#cluster.add(
      self.peerUrls,
      seen.hasLearners,
      this.#getChangeTimeoutMs(seen),
    );
    // This fails if the addition was delayed past the lease. The new member then never starts, and is removed.
    await lock.write(buildJoinRecord("promote", self, seen));
    this.#logger.info({ "member-id": admission.memberId, learner: seen.hasLearners }, MSG.machineAdded);
    return { type: "added", ...admission };
  }

  /** Promotes a learner, and closes the join record. For a member that already votes, it only closes the record. */
  async #promote(member: ReportedMember, seen: AssessedSurvey, lock: JoinLock): Promise<void> {
    const { record } = seen;
    if (member.isLearner) {
      const answeringVoters = listVoters(seen.members).filter(({ id }) => seen.answering.has(id));
      const differs =
        member.id !== this.#comparedId && (await this.#cluster.hasDifferentKeys(member, answeringVoters));
      this.#differingId = differs ? member.id : undefined;
      if (differs)
        throw new EnvironmentError(
          "learner_not_ready",
          `the keys of learner ${formatMemberLabel(member)} differ from the voters'`,
          { advice: "if that lasts, stop it and move its data directory aside" },
        );
      this.#comparedId = member.id;
      await lock.write(record);
      await this.#cluster.promote(member.id, this.#getChangeTimeoutMs(seen));
      this.#logger.info({ member: formatMemberLabel(member) }, "promoted the learner to a voting member");
    }
    // Keep the record's voter count while a voter does not respond, because that voter's removal may still be in
    // flight.
    const voters =
      listVoters(seen.members).filter(({ id }) => seen.answering.has(id)).length + (member.isLearner ? 1 : 0);
    await lock.write(
      record !== undefined && voters < record.voters ? { ...record, step: "done" } : undefined,
    );
  }

  #logRemoval({ member, reason }: { readonly member: ReportedMember; readonly reason: string }): void {
    const isDead = !member.isLearner || this.#seen?.liveness.get(member.id)?.type === "silent";
    this.#logger.info(
      { member: formatMemberLabel(member), reason },
      isDead ? MSG.deadMemberRemoved : "removed a stalled learner",
    );
  }

  #getChangeTimeoutMs({ startMs }: AssessedSurvey): number {
    return getChangeTimeoutMs(startMs, this.#clock);
  }
}

/**
 * Returns how many milliseconds the survey stays valid, as the timeout for a member change. etcd cannot make such a
 * change conditional on a key, so call this immediately before each one.
 * @throws EnvironmentError stale_survey if the survey is too old.
 */
export function getChangeTimeoutMs(startMs: number, clock: JoinClock): number {
  const leftMs = startMs + SURVEY_VALID_MS - clock.now();
  if (leftMs > 0) return leftMs;
  throw new EnvironmentError(
    "stale_survey",
    "this machine was paused or slow, so it checks the members again",
  );
}

/** Repeats `attempt` until it returns a value other than undefined. @throws any error except an EnvironmentError. */
export async function poll<T>(
  clock: JoinClock,
  onFailure: (error: EnvironmentError) => void,
  attempt: () => Promise<T | undefined>,
): Promise<T> {
  for (; ; await clock.sleep(POLL_MS)) {
    try {
      const result = await attempt();
      if (result !== undefined) return result;
    } catch (error) {
      if (!(error instanceof EnvironmentError)) throw error;
      onFailure(error);
    }
  }
}

/** Runs `work` under the cluster's lock. @throws EnvironmentError locked if another machine holds it. */
export async function withClusterLock<T>(
  cluster: Pick<RunningCluster, "tryLock">,
  work: (lock: JoinLock) => Promise<T>,
): Promise<T> {
  const lock = await cluster.tryLock();
  if (lock === undefined) throw new EnvironmentError("locked", "another machine is changing the members");
  try {
    return await work(lock);
  } finally {
    await lock.release();
  }
}

function buildJoinRecord(
  step: JoinRecord["step"],
  { name, peerUrls, size }: Newcomer,
  seen: AssessedSurvey,
): JoinRecord {
  const voters = Math.max(listVoters(seen.members).length, seen.record?.voters ?? 0);
  return { step, name, peerUrls, voters: voters > size ? voters : 0 };
}

/**
 * Returns this machine's member if the join record says that it is still joining.
 * @throws EnvironmentError if it is a learner that cannot be promoted yet.
 */
function findJoiningSelf(self: Registrant, seen: AssessedSurvey): ReportedMember | undefined {
  const { record, members } = seen;
  if (record?.step !== "promote" || !sharesUrl(record, self)) return undefined;
  const member = members.find((each) => sharesUrl(each, self));
  const next = member?.isLearner ? decidePromotion(member, seen) : undefined;
  if (next?.type === "wait") throw new EnvironmentError("learner_not_ready", next.reason);
  return member;
}
