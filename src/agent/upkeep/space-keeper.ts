/**
 * Keeps room in a member's database: it compacts, defragments and disarms the NOSPACE alarm, as rules/space.ts decides.
 * It also gives a newcomer its quota back. docs/internals/upkeep.md explains the design. The simulator runs this class as it is.
 */

import type { ReportFacts } from "#discovery-api/client/signed/next-report.ts";
import {
  adviseNearQuota,
  formatQuotaShare,
  getQuotaShare,
  hasQuotaRoom,
} from "#discovery-api/health/check-space.ts";
import { QUOTA_SHARES } from "#discovery-api/health/thresholds.ts";
import { formatMemberLabel, sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedAlarm } from "#discovery-api/signed/messages.ts";
import { EnvironmentError, isExpectedError, RefusedError, toError } from "#lib/errors.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import type { Clock, OpenCluster } from "../machine.ts";
import { getChangeTimeoutMs, POLL_MS, withClusterLock } from "../membership/replacement.ts";
import {
  hasLeader,
  isLearnerMachine,
  type MachineStatus,
  type MemberStatus,
} from "../rules/machine-status.ts";
import { findJoiningLearner } from "../rules/membership/decide-join.ts";
import { isReachable } from "../rules/membership/liveness.ts";
import type { Survey } from "../rules/membership/survey.ts";
import { needsQuotaBack } from "../rules/membership/watch-learner.ts";
import {
  checkRoomForCopy,
  chooseSuccessor,
  decideDisarm,
  findReasonToWait,
  isInWindow,
  mustWaitForBackup,
  needsDefragmentation,
  type OtherMember,
  type PastDefragmentation,
  RevisionHistory,
} from "../rules/space.ts";
import { createWaitLog, type WaitLog } from "../rules/wait-log.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { withConnection } from "../system/abort.ts";

/**
 * The calls with which the agent makes room in its own member's database.
 * Every method throws EnvironmentError if a retry may help, and RefusedError if the credentials lack the root role.
 */
export interface Maintenance {
  /** Resolves once the old revisions are gone from this member's database, even if they had already been compacted. */
  compact(revision: number): Promise<void>;
  /** If the call fails, the member may still be defragmenting. */
  defragment(): Promise<void>;
  /** Transfers the leadership. It only works on the leader. */
  moveLeader(targetId: string): Promise<void>;
  /** Disarms the NOSPACE alarm that the given member has raised, even if that member has been removed since. */
  disarm(memberId: string): Promise<void>;
}

/** The pause between two rounds: normally, while the NOSPACE alarm is raised or the member has no leader, and after a fault. */
const ROUND_MS = { normal: 5000, full: 1000, fault: 30_000 };
/** The leader lets the followers go first for this many rounds, so that the leadership moves only once. */
const LEADER_ROUNDS = 3;

export interface SpaceIo {
  readonly memberId: string;
  readonly maintenance: Maintenance;
  /** Makes a linearizable read at this machine's member. */
  readCluster(): Promise<ReportFacts>;
  openCluster(): OpenCluster;
  /** Returns a random number from 0 up to, but not including, 1. */
  random(): number;
}

interface OwnStatus extends MachineStatus {
  readonly member: MemberStatus;
}

/** A failure that the operator must be told about, as opposed to a reason to wait. */
class LastingError extends EnvironmentError {}

export class SpaceKeeper {
  readonly #context: AgentContext;
  readonly #io: SpaceIo;
  readonly #signal: AbortSignal;
  readonly #clock: Clock;
  readonly #history: RevisionHistory;
  readonly #wait: WaitLog;
  #last: (Omit<PastDefragmentation, "agoMs"> & { readonly endMs: number }) | undefined;
  /** Whether the NOSPACE alarm was raised at the start of the round. */
  #isFull = false;
  #leaderRounds = 0;
  #hasWarned = false;

  constructor(context: AgentContext, io: SpaceIo, signal: AbortSignal) {
    const { machine } = context;
    this.#context = context;
    this.#io = io;
    this.#signal = signal;
    this.#clock = machine.clock(signal);
    this.#history = new RevisionHistory(machine.policy.retention);
    this.#wait = createWaitLog(machine.logger, this.#clock.now, "waiting to make room in the database");
  }

  /** Runs until the signal aborts, and rejects with its reason. */
  async run(): Promise<never> {
    // The first pause also lets a newcomer write out the log that it has replayed, so that its size is the real one.
    let pauseMs = ROUND_MS.full;
    for (;;) {
      // Add jitter, so that two agents that have backed off for each other do not collide again.
      await this.#clock.sleep(pauseMs * (0.5 + this.#io.random()));
      pauseMs = await this.#takeRound();
    }
  }

  /** Runs one round, and returns the pause before the next. */
  async #takeRound(): Promise<number> {
    try {
      const own = await this.#readOwnStatus();
      if (own === undefined) return ROUND_MS.full;
      // A learner cannot read the alarms, and the error would keep it from getting its quota back.
      if (!isLearnerMachine(own)) await this.#maintain(own);
      if (needsQuotaBack(own.member) && !this.#isFull) await this.#restoreQuota(own);
    } catch (error) {
      this.#signal.throwIfAborted();
      if (!isExpectedError(error)) throw error;
      this.#leaderRounds = 0;
      if (error instanceof RefusedError || error instanceof LastingError) return this.#fail(error);
      // Do not log a missing quorum or a missing vote, because other parts of the agent already report those.
      if (error.code !== "cluster_unavailable" && error.code !== "learner_not_ready")
        this.#wait(error.message);
    }
    this.#context.setFault("space", undefined);
    return this.#isFull ? ROUND_MS.full : ROUND_MS.normal;
  }

  /**
   * Compacts, disarms or defragments as needed. It only contacts the cluster if this machine's own status shows a
   * reason to.
   */
  async #maintain(own: OwnStatus): Promise<void> {
    const { member, managesSpace, alarms: reported = [] } = own;
    const compactable = this.#history.advance(this.#clock.now(), member.revision ?? 0);
    this.#warnOfQuota(own);
    const isTight = reported.length > 0 || getQuotaShare(member) >= QUOTA_SHARES.compact;
    this.#isFull = false;
    if (!managesSpace || !(isTight || this.#isDue(member))) return;
    const { alarms = [], isLeader } = await this.#io.readCluster();
    if (alarms.some(isOtherAlarm)) return;
    this.#isFull = alarms.length > 0;
    // Only the leader compacts, so only its retention counts, as it does in etcd.
    if (isLeader && isTight && compactable > (member.compactRevision ?? 0))
      await this.#io.maintenance.compact(compactable);
    if (isLeader && this.#isFull && hasQuotaRoom(member))
      await this.#withCluster((cluster) => this.#disarm(cluster));
    else if (this.#isDue(member)) await this.#withCluster((cluster) => this.#defragment(cluster, own));
    else this.#leaderRounds = 0;
  }

  #isDue(member: MemberStatus): boolean {
    const last = this.#last && { ...this.#last, agoMs: this.#clock.now() - this.#last.endMs };
    const allowsRoutine = isInWindow(this.#context.machine.policy.maintenanceWindow, this.#clock.date());
    return needsDefragmentation(member, this.#isFull, last, allowsRoutine);
  }

  async #disarm(cluster: OpenCluster): Promise<void> {
    const { logger } = this.#context.machine;
    const startMs = this.#clock.now();
    const { others, seen } = await this.#survey(cluster);
    // The compaction may have taken minutes, so the alarms are read again.
    const { alarms = [] } = await this.#io.readCluster();
    if (alarms.length === 0 || alarms.some(isOtherAlarm)) return;
    const decision = decideDisarm(others, seen.record);
    if (decision.type === "wait") return this.#wait(decision.reason);
    if (decision.type === "remove") {
      // This takes no lock, because a full database grants none. For the same reason, no other machine can begin a
      // member change meanwhile.
      await cluster.remove(decision.member.id, getChangeTimeoutMs(startMs, this.#clock));
      return logger.warn(
        { member: formatMemberLabel(decision.member) },
        "removed a learner whose database is full",
      );
    }
    for (const { member } of alarms) await this.#io.maintenance.disarm(member);
    logger.info("disarmed the NOSPACE alarm, because the members have room again");
  }

  /** Restarts a newcomer with its quota. A leader hands over by itself when it is stopped. */
  async #restoreQuota(own: OwnStatus): Promise<void> {
    const { restartWithQuota } = this.#context;
    // A learner has no vote, so it need not wait for its turn.
    if (isLearnerMachine(own)) return restartWithQuota();
    await this.#withCluster(async (cluster) => {
      await this.#checkOthers(cluster, own);
      await this.#takeTurn(cluster, restartWithQuota);
    });
  }

  /**
   * Defragments this member, or first hands over the leadership if it leads.
   * @throws EnvironmentError if it is not this member's turn.
   */
  async #defragment(cluster: OpenCluster, own: OwnStatus): Promise<void> {
    const shortage = checkRoomForCopy(own);
    if (shortage !== undefined)
      throw new LastingError("disk_full", shortage.problem, { advice: shortage.advice });
    if (this.#isFull) await this.#removeDisplacedLearner(cluster, own);
    const others = await this.#checkOthers(cluster, own);
    if (own.member.role === "leader" && hasOtherVoter(others)) return this.#handOver(others);
    const work = (): Promise<void> =>
      this.#takeTurn(cluster, async (before) => {
        const { isLeader } = await this.#io.readCluster();
        if (!isLeader || !hasOtherVoter(others)) await this.#runDefragmentation(before);
      });
    // The lock prevents member changes meanwhile. A full database cannot grant the lock, but then nobody can change the
    // members either.
    await (this.#isFull ? work() : withClusterLock(cluster, work));
  }

  /**
   * Removes a joining learner whose address this machine has taken. This member must be listed at that address before it
   * is defragmented, and the ordinary removal needs the lock, which a full database does not grant.
   */
  async #removeDisplacedLearner(cluster: OpenCluster, own: OwnStatus): Promise<void> {
    const { members = [] } = own.member.cluster ?? {};
    if (!members.some((member) => member.isLearner && sharesUrl(member, own))) return;
    const startMs = this.#clock.now();
    const learner = findJoiningLearner(await cluster.survey());
    if (learner === undefined || learner.id === this.#io.memberId || !sharesUrl(learner, own)) return;
    // Only the alarm keeps other machines from changing the members, and it may have ended since the round began.
    const { alarms = [] } = await this.#io.readCluster();
    if (alarms.length === 0) return;
    await cluster.remove(learner.id, getChangeTimeoutMs(startMs, this.#clock));
    this.#context.machine.logger.warn(
      { member: formatMemberLabel(learner) },
      "removed a learner whose address this machine has taken",
    );
  }

  async #handOver(others: readonly OtherMember[]): Promise<void> {
    const successor = chooseSuccessor(others)?.member;
    if (successor === undefined) return;
    this.#leaderRounds++;
    if (this.#leaderRounds <= LEADER_ROUNDS) return;
    await this.#io.maintenance.moveLeader(successor.id);
    this.#context.machine.logger.info(
      { to: formatMemberLabel(successor) },
      "handed over the leadership before a defragmentation",
    );
  }

  /**
   * Checks the others once more, and then pauses the member. Each agent sets its flag before it reads the others' flags, so
   * if two try at once, at least one backs off.
   */
  async #takeTurn(
    cluster: OpenCluster,
    pause: (before: MemberStatus) => Promise<void> | void,
  ): Promise<void> {
    const context = this.#context;
    // The member may have exited while the others were asked, and then nothing would ever clear the flag.
    this.#signal.throwIfAborted();
    context.isDefragmenting = true;
    try {
      const before = await this.#readOwnStatus();
      if (before === undefined) return;
      await this.#checkOthers(cluster, before);
      await pause(before.member);
    } finally {
      // After an abort, leave the flag alone, because it now belongs to the member's next start.
      if (!this.#signal.aborted) context.isDefragmenting = false;
    }
  }

  /** Runs the defragmentation. It only returns once the member serves again, even if the call has failed. */
  async #runDefragmentation(before: MemberStatus): Promise<void> {
    const { now, sleep } = this.#clock;
    const startMs = now();
    const failure = await this.#io.maintenance.defragment().catch(toError);
    while (!(await this.#isServing())) await sleep(POLL_MS);
    const tookMs = now() - startMs;
    const after = (await this.#readOwnStatus())?.member;
    const isFutile = failure === undefined && after !== undefined && !hasQuotaRoom(after);
    const futileRevision = isFutile ? (before.compactRevision ?? 0) : undefined;
    this.#last = { endMs: now(), tookMs, futileRevision };
    if (failure instanceof EnvironmentError)
      throw new LastingError(failure.code, failure.problem, {
        advice: "see the member's log",
        cause: failure,
      });
    if (failure !== undefined) throw failure;
    this.#context.machine.logger.info(
      {
        before: formatHumanBytes(before.dbBytes ?? 0),
        after: after && formatHumanBytes(after.dbBytes ?? 0),
        took: `${Math.round(tookMs) / 1000}s`,
      },
      "defragmented this member",
    );
  }

  #isServing(): Promise<boolean> {
    return this.#io.readCluster().then(
      () => true,
      (error: unknown) => error instanceof RefusedError,
    );
  }

  /** @throws EnvironmentError if this member must not pause now. */
  async #checkOthers(cluster: OpenCluster, own: OwnStatus): Promise<readonly OtherMember[]> {
    if (this.#context.isSavingBackup && mustWaitForBackup(own, this.#isFull))
      throw new EnvironmentError("unavailable", "this machine is taking a backup");
    const { others, seen } = await this.#survey(cluster);
    // The others look for this agent's flag at the listed address, and do not wait for it while the database is full.
    const listed = seen.members.find(({ id }) => id === this.#io.memberId);
    if (listed !== undefined && !sharesUrl(listed, own))
      throw new EnvironmentError("unavailable", "the cluster still lists this member at its former address");
    const reason = findReasonToWait(own, others, this.#isFull);
    if (reason !== undefined) throw new EnvironmentError("unavailable", reason);
    return others;
  }

  async #survey(cluster: OpenCluster): Promise<{ others: readonly OtherMember[]; seen: Survey }> {
    const seen = await cluster.survey();
    const asked = seen.members
      .filter(({ id }) => id !== this.#io.memberId)
      .map(async (member) => ({
        member,
        isRunning: isReachable(member.id, seen),
        status: await this.#context.askAgent(member),
      }));
    return { others: await Promise.all(asked), seen };
  }

  #withCluster(work: (cluster: OpenCluster) => Promise<void>): Promise<void> {
    const cluster = this.#io.openCluster();
    return withConnection(cluster, this.#signal, () => work(cluster));
  }

  /** Returns this machine's status, or undefined if its member has no leader. */
  async #readOwnStatus(): Promise<OwnStatus | undefined> {
    const { askAgent, machine } = this.#context;
    const status = await askAgent({ id: this.#io.memberId, peerUrls: machine.contact.peerUrls });
    this.#signal.throwIfAborted();
    return status?.member && hasLeader(status.member) ? { ...status, member: status.member } : undefined;
  }

  #warnOfQuota(own: OwnStatus): void {
    const isNear = getQuotaShare(own.member) >= QUOTA_SHARES.warn && !own.member.isQuotaLifted;
    if (isNear && !this.#hasWarned)
      this.#context.machine.logger.warn(
        { size: formatQuotaShare(own.member), advice: `if this lasts, ${adviseNearQuota(own)}` },
        "the database is nearing its quota, at which the cluster rejects writes",
      );
    this.#hasWarned = isNear;
  }

  #fail(error: RefusedError | LastingError): number {
    const { machine, getFault, setFault } = this.#context;
    if (getFault("space") === undefined)
      machine.logger.warn({ error }, "cannot make room in the database; quorate keeps trying");
    setFault("space", error);
    return ROUND_MS.fault;
  }
}

/**
 * Whether the alarm is anything but NOSPACE. The agent then does nothing, because disarming NOSPACE would also lift
 * etcd's protection of corrupt data.
 */
function isOtherAlarm({ type }: ReportedAlarm): boolean {
  return type !== "NOSPACE";
}

function hasOtherVoter(others: readonly OtherMember[]): boolean {
  return others.some(({ member }) => !member.isLearner);
}
