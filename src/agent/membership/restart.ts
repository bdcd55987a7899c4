/** Collects the evidence for `decideRestart`. Pure: the simulator runs this class with its own cluster and clock. */

import { hasMoved } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { EnvironmentError } from "#lib/errors.ts";
import {
  decideRestart,
  type RestartDecision,
  type ReturningMachine,
  rejectCopiedDisk,
  START,
} from "../rules/membership/decide-restart.ts";
import { type AssessedSurvey, assessSurvey } from "../rules/membership/liveness.ts";
import type { JoinLock, RunningCluster } from "../rules/membership/survey.ts";
import type { JoinClock } from "../rules/wait-log.ts";
import { LOCK_TTL_SECONDS, POLL_MS } from "./replacement.ts";

/** An election can make a survey fail. After failures for this long, the cluster counts as having no quorum. */
const SURVEY_RETRY_MS = 3000;
/**
 * If the member cannot get the lock within this time, it starts without it. That is long enough for another machine's
 * lock to expire.
 */
const LOCK_WAIT_MS = 2 * LOCK_TTL_SECONDS * 1000;

export interface RestartIo {
  readonly cluster: Pick<RunningCluster, "survey" | "tryLock"> & { hasLeft(id: string): Promise<boolean> };
  /**
   * Returns the member list of the first peer of that cluster that responds. This needs no quorum and no login, so it
   * is only a hint.
   */
  readonly listMembers: (clusterId: string) => Promise<readonly ReportedMember[] | undefined>;
  /** Whether a member with this ID is running at its listed address. */
  readonly isServing: (member: ReportedMember) => Promise<boolean>;
  readonly clock: JoinClock;
}

export class Restart {
  readonly #self: ReturningMachine;
  readonly #io: RestartIo;

  constructor(self: ReturningMachine, io: RestartIo) {
    this.#self = self;
    this.#io = io;
  }

  /**
   * Collects the evidence, and returns the decision.
   * @param isDry Set for a dry run, which does not take the lock.
   * @throws the errors of `RunningCluster`, if the cluster denies access or fails after a survey.
   */
  async decide(isDry = false): Promise<RestartDecision> {
    const self = this.#self;
    const { listMembers, isServing } = this.#io;
    const { data } = self;
    if (data.type === "damaged") return this.#decideBySurvey(await this.#survey(), data.memberId);
    const members = await listMembers(data.clusterId);
    if (data.clusterId !== self.clusterId) {
      // The data is from another cluster than the token's. Start anyway if that cluster runs, because it may need this
      // member, or if the token's cluster does not respond.
      if (members !== undefined || (await listMembers(self.clusterId)) === undefined) return START;
      return decideRestart(self, await this.#survey());
    }
    const own = members?.find(({ id }) => id === data.memberId);
    if (members === undefined) return START;
    // In a dry run, a missing log is no problem: the learner may be running and still receiving it.
    if (own !== undefined && !hasMoved(own, self))
      return self.lacksLog && !isDry ? this.#decideBySurvey(await this.#survey(), data.memberId) : START;
    if (own !== undefined && (await isServing(own))) return rejectCopiedDisk(own);
    const first = await this.#survey();
    if (first === undefined) return own === undefined ? { ...START, isUnlisted: true } : START;
    if (!first.members.some(({ id }) => id === data.memberId))
      return this.#decideBySurvey(first, data.memberId);
    return this.#decideAtNewAddress(isDry ? undefined : await this.#acquireLock(), data.memberId);
  }

  async #decideBySurvey(
    seen: AssessedSurvey | undefined,
    memberId: string | undefined,
  ): Promise<RestartDecision> {
    const isRemoved = memberId !== undefined && seen?.members.every(({ id }) => id !== memberId) === true;
    const hasLeft = isRemoved && (await this.#io.cluster.hasLeft(memberId));
    return decideRestart({ ...this.#self, hasLeft }, seen);
  }

  /**
   * Decides whether the member may start at a new address. If it may, the lock is left to expire, so that a second copy
   * of the disk has to wait and sees this member running before it decides.
   */
  async #decideAtNewAddress(lock: JoinLock | undefined, memberId: string): Promise<RestartDecision> {
    const before = await this.#survey();
    await this.#io.clock.sleep(POLL_MS);
    // The member may have left while this machine waited for the lock.
    const decision = await this.#decideBySurvey((await this.#survey(before)) ?? before, memberId);
    if (decision.type !== "start") await lock?.release();
    return decision;
  }

  async #acquireLock(): Promise<JoinLock | undefined> {
    const { clock, cluster } = this.#io;
    for (const untilMs = clock.now() + LOCK_WAIT_MS; clock.now() < untilMs; await clock.sleep(POLL_MS)) {
      const lock = await cluster.tryLock().catch(ignoreUnavailable);
      if (lock !== undefined) return lock || undefined;
    }
    return undefined;
  }

  async #survey(previous?: AssessedSurvey): Promise<AssessedSurvey | undefined> {
    const { clock, cluster } = this.#io;
    const { data } = this.#self;
    for (const untilMs = clock.now() + SURVEY_RETRY_MS; ; await clock.sleep(POLL_MS)) {
      const startMs = clock.now();
      const survey = await cluster.survey().catch(ignoreUnavailable);
      if (survey !== false) {
        // A response from this member's old address does not prove that a copy is running, because another member may
        // have that address now. Metrics do prove it, because they include the member ID. They may be the only evidence
        // if the original is the leader and no other member serves its counters.
        const answering = new Set(
          [...survey.answering].filter(
            (id) => data.type !== "member" || id !== data.memberId || survey.traffic.has(id),
          ),
        );
        // Leave out the agents' word, because an original that keeps exiting is no less dangerous while it runs.
        const evidence = { ...survey, answering, agents: undefined };
        return assessSurvey(previous, { ...evidence, startMs, endMs: clock.now() });
      }
      if (clock.now() >= untilMs) return undefined;
    }
  }
}

/** Turns an unavailable cluster into `false`, because it gives no evidence either way. Rethrows all other errors. */
export function ignoreUnavailable(error: unknown): false {
  if (error instanceof EnvironmentError) return false;
  throw error;
}
