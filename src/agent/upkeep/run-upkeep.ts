/**
 * The background tasks of a running member: its promotion, its leadership, its database space, and the cluster's reports and backups.
 * All time and I/O come from the context and `UpkeepIo`, so the simulator runs this code unchanged.
 */

import type { Logger } from "pino";
import type { ReportFacts } from "#discovery-api/client/signed/next-report.ts";
import { abbreviateToken } from "#discovery-api/messages/protocol.ts";
import { hasMoved } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { ErrorCode } from "#lib/error-codes.ts";
import {
  formatProblem,
  getErrorMessage,
  isExpectedError,
  type Problem,
  RefusedError,
  toProblem,
} from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { silentLogger } from "#lib/log/logger.ts";
import type { Clock, ClusterLocation } from "../machine.ts";
import { createLearnerProbe } from "../membership/call-back.ts";
import { POLL_MS, Replacement } from "../membership/replacement.ts";
import { ignoreUnavailable } from "../membership/restart.ts";
import { HealthWatch } from "../rules/health/health-watch.ts";
import { hasLeader, type MemberIds, type MemberStatus } from "../rules/machine-status.ts";
import { isMovedLearner } from "../rules/membership/decide-restart.ts";
import { needsQuotaBack } from "../rules/membership/watch-learner.ts";
import { createWaitLog } from "../rules/wait-log.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { withConnection } from "../system/abort.ts";
import { handOverWhenStuck } from "./hand-over-when-stuck.ts";
import { type FaultListener, keepReporting } from "./keep-reporting.ts";
import { MemberChecker } from "./member-checker.ts";
import { type Maintenance, SpaceKeeper } from "./space-keeper.ts";

/** A member normally starts within this time, during which it is polled quickly and nothing is logged. */
const START = { quietMs: 10_000, pollMs: 200 };
/** The pause after a failure that needs the operator, such as a wrong secret or an unreadable certificate. */
const RETRY_MS = 30_000;
const NO_MEMBER_LIST: Problem = {
  problem: "the agent cannot read the member list from its member's peer port",
  advice: "check the member's log, and that its peer certificate is valid for this machine's address",
};

/** Each call ends when the upkeep's signal aborts. A call that throws is retried. */
export interface UpkeepIo {
  /** Asks this machine's member. @throws the errors of `readCluster`. */
  readCluster(identity: MemberIds): Promise<ReportFacts>;
  /** Keeps the member listed with this machine's peer URLs. */
  updatePeerUrls(location: ClusterLocation, own: ReportedMember): Promise<void>;
  /** Makes one attempt. @throws the error that would stop a newcomer. */
  checkHealing(location: ClusterLocation): Promise<void>;
  backUp(identity: MemberIds): Promise<void>;
  openMaintenance(identity: MemberIds): Maintenance;
  /** Asks this machine's member to make another voter the leader. It needs neither a login nor the member's database. */
  requestTransfer(identity: MemberIds, targetId: string): Promise<void>;
  /** Returns a random number from 0 up to, but not including, 1. */
  random(): number;
}

interface ReportTarget {
  readonly token: AgentContext["token"];
  readonly logger: Logger;
  readonly onFault: FaultListener;
}

interface ListedMember {
  readonly identity: MemberIds;
  readonly location: ClusterLocation;
  readonly own: ReportedMember;
  readonly status: MemberStatus | undefined;
}

/** Runs until the signal aborts, and then clears its faults. Never rejects, because the member must keep running. */
export function runUpkeep(context: AgentContext, io: UpkeepIo, signal: AbortSignal): Promise<void> {
  return new UpkeepRun(context, io, signal).run();
}

class UpkeepRun {
  readonly #context: AgentContext;
  readonly #io: UpkeepIo;
  readonly #signal: AbortSignal;
  readonly #clock: Clock;
  #healingFault: Problem | undefined;
  #urlUpdate: Promise<void> | undefined;

  constructor(context: AgentContext, io: UpkeepIo, signal: AbortSignal) {
    this.#context = context;
    this.#io = io;
    this.#signal = signal;
    this.#clock = context.machine.clock(signal);
  }

  async run(): Promise<void> {
    if (this.#signal.aborted) return;
    const io = this.#io;
    const { token, machine } = this.#context;
    const stopped = new Promise((resolve) => this.#signal.addEventListener("abort", resolve, { once: true }));
    const isFirstStart = this.#context.data === undefined;
    const startMs = this.#clock.now();
    await this.#retry("check whether this member votes", async () => {
      const started = await this.#awaitStart();
      const ranMs = this.#clock.now() - startMs;
      if (isFirstStart && canRestartEarly(started, ranMs)) return this.#context.restartWithQuota();
      const { identity, location } = started;
      // Do not await the reporters. A request to the service outlives the signal, and a slow service must not delay the
      // member's stop.
      void this.#retry(
        "report the members to the discovery service",
        () =>
          this.#report(identity, {
            token,
            logger: machine.logger,
            onFault: this.#onReportFault,
          }),
        this.#onReportFault,
      );
      void this.#retry("report to the previous token", () => this.#reportToPrevious(identity));
      await Promise.all([
        this.#updatePeerUrls(started),
        this.#retry("check that a member could be replaced", () => this.#watchHealing(location)),
        this.#retry("promote this member", () => this.#promote(started)),
        this.#retry("take backups", () => io.backUp(identity)),
        this.#retry("keep room in the database", () => this.#keepSpace(started)),
        this.#retry("watch for a stuck leader", () =>
          handOverWhenStuck(
            this.#context,
            identity.memberId,
            (id) => io.requestTransfer(identity, id),
            this.#signal,
          ),
        ),
        this.#retry("watch a new learner", () =>
          removeStalledLearners(this.#context, identity, this.#signal),
        ),
      ]);
    });
    await stopped;
    this.#context.setFault("report", undefined);
    this.#context.setFault("healing", undefined);
  }

  readonly #onReportFault: FaultListener = (fault) => {
    if (!this.#signal.aborted) this.#context.setFault("report", fault);
  };

  /** Repeats a step until it succeeds, and logs each new failure once. */
  async #retry(step: string, work: () => Promise<void>, onFault?: FaultListener): Promise<void> {
    const { logger } = this.#context.machine;
    let logged = "";
    while (!this.#signal.aborted) {
      try {
        return await work();
      } catch (error) {
        if (this.#signal.aborted) return;
        onFault?.({ ...toProblem(error), code: isExpectedError(error) ? error.code : undefined });
        if (getErrorMessage(error) !== logged) {
          if (isExpectedError(error))
            logger.warn({ error }, `failed to ${step}; the member keeps running, and quorate keeps trying`);
          else logBug(logger, step, error);
        }
        logged = getErrorMessage(error);
      }
      await this.#clock.sleep(RETRY_MS).catch(() => undefined);
    }
  }

  /** Starts the update of the peer URLs. Later calls return the same promise. */
  #updatePeerUrls({ location, own }: ListedMember): Promise<void> {
    this.#urlUpdate ??= this.#retry("update this member's peer URLs", () =>
      this.#io.updatePeerUrls(location, own),
    );
    return this.#urlUpdate;
  }

  /**
   * Waits until the member has started. It asks this machine's own member, so that a promotion does not depend on the
   * discovery service.
   */
  async #awaitStart(): Promise<ListedMember> {
    const { now, sleep } = this.#clock;
    const wait = createWaitLog(this.#context.machine.logger, now, "waiting for this member to start");
    const quietUntilMs = now() + START.quietMs;
    for (;;) {
      const { listed, hasStarted, fault } = await this.#readOwnMember();
      this.#signal.throwIfAborted();
      const isQuiet = now() < quietUntilMs;
      if (!isQuiet) this.#onReportFault(fault);
      if (listed !== undefined && hasStarted) return listed;
      // Update the URLs now: a member that has moved before its first quorum may not hear from the leader until then.
      if (listed !== undefined && hasMoved(listed.own, this.#context.machine.contact))
        void this.#updatePeerUrls(listed);
      if (!isQuiet) wait(fault === undefined ? "it has not reached a quorum yet" : formatProblem(fault));
      await sleep(isQuiet ? START.pollMs : POLL_MS);
    }
  }

  async #readOwnMember(): Promise<{
    listed?: ListedMember;
    hasStarted?: boolean;
    fault?: Problem | undefined;
  }> {
    const { machine, askAgent } = this.#context;
    const stored = machine.disk.readIdentity();
    if (stored === undefined) return {};
    const identity = { clusterId: stored.clusterId, memberId: stored.memberId };
    const status = await askAgent({ id: identity.memberId, peerUrls: machine.contact.peerUrls });
    const { role = "starting", cluster, fault } = status?.member ?? {};
    if (cluster === undefined) return { fault: fault ?? (role === "starting" ? undefined : NO_MEMBER_LIST) };
    const own = cluster.members.find(({ id }) => id === stored.memberId);
    if (own === undefined) return { fault };
    // A member publishes its client URLs when it first runs. Unix sockets are not listed, so having a leader also
    // counts as started.
    const hasStarted = own.name !== "" && (own.clientUrls.length > 0 || hasLeader(status?.member));
    // Keep the member's old URLs, because a peer may have them now.
    const peerUrls = [machine.contact, ...cluster.members].flatMap((each) => each.peerUrls);
    return {
      hasStarted,
      fault: hasStarted ? undefined : fault,
      listed: {
        identity,
        location: { id: identity.clusterId, peerUrls },
        own,
        status: status?.member,
      },
    };
  }

  /**
   * Promotes this member if it is a learner. If it already votes, this only closes a join record that a crash after the
   * promotion may have left behind, and logs nothing.
   */
  async #promote({ location, own }: ListedMember): Promise<void> {
    const { machine, askAgent } = this.#context;
    // A learner that has moved is about to be stopped, so that it can join again. A voter must not be stopped like that.
    if (isMovedLearner(own, machine.contact)) return;
    const clock = this.#clock;
    const cluster = machine.openMembers(askAgent, this.#signal).openCluster(location);
    const probe = createLearnerProbe(this.#context, location.id, this.#signal);
    const replacement = own.isLearner
      ? new Replacement(cluster, clock, machine.logger, probe)
      : new Replacement(cluster, { now: clock.now, sleep: () => clock.sleep(RETRY_MS) }, silentLogger, probe);
    await withConnection(cluster, this.#signal, () => replacement.finish(own)).catch((error: unknown) => {
      if (own.isLearner || !(error instanceof RefusedError)) throw error;
    });
  }

  #keepSpace({ identity, location }: ListedMember): Promise<never> {
    const { machine, askAgent } = this.#context;
    const io = this.#io;
    const spaceIo = {
      memberId: identity.memberId,
      maintenance: io.openMaintenance(identity),
      readCluster: () => io.readCluster(identity),
      openCluster: () => machine.openMembers(askAgent, this.#signal).openCluster(location),
      random: () => io.random(),
    };
    return new SpaceKeeper(this.#context, spaceIo, this.#signal).run();
  }

  #watchHealing(location: ClusterLocation): Promise<void> {
    const { machine, setFault } = this.#context;
    return watchHealing(
      () => this.#io.checkHealing(location),
      this.#clock.sleep,
      machine.logger,
      (fault) => {
        this.#signal.throwIfAborted();
        this.#healingFault = fault;
        setFault("healing", fault);
      },
    );
  }

  /**
   * Also reports to the previous token, so that the old DNS name stays correct for applications that have not moved
   * yet. A failure does not count as a fault of this machine, because whoever has the old secret can cause one.
   */
  async #reportToPrevious(identity: MemberIds): Promise<void> {
    const { token, machine } = this.#context;
    if (token.previous === undefined) return;
    let isFailing = false;
    const onFault: FaultListener = (fault) => {
      if (fault !== undefined && !isFailing)
        machine.logger.warn(
          { error: fault.problem },
          "cannot report to the previous token, so its DNS name may be out of date",
        );
      isFailing = fault !== undefined;
    };
    await this.#report(identity, {
      token: token.previous,
      logger: silentLogger,
      onFault,
    });
  }

  #report(identity: MemberIds, { token, logger, onFault }: ReportTarget): Promise<never> {
    const { machine, lineage } = this.#context;
    const { date } = this.#clock;
    const checker = new MemberChecker(this.#context, identity.clusterId, this.#signal);
    const watch = new HealthWatch({
      id: identity.memberId,
      clusterId: identity.clusterId,
      secretId: abbreviateToken(token.name),
      agentPort: () => machine.contact.agentPort,
      healingFault: () => this.#healingFault,
      check: (members) => checker.check(members),
      date,
    });
    const readCluster = async (): Promise<ReportFacts> => {
      // A member that is being defragmented answers no reads, which must not count as a failed report.
      while (this.#context.isDefragmenting) await this.#clock.sleep(START.pollMs);
      this.#signal.throwIfAborted();
      let view: ReportFacts | undefined;
      try {
        view = await this.#io.readCluster(identity);
        return view;
      } finally {
        this.#context.alarms = view?.alarms;
      }
    };
    // Add jitter, because regular retries could stay in step with another client that uses up this address's rate
    // limit.
    const sleep = (ms: number): Promise<void> => this.#clock.sleep(ms * (0.5 + this.#io.random()));
    const reporter = { token, memory: token.memory, readCluster, watch, lineage, date };
    return keepReporting(reporter, sleep, logger, onFault);
  }
}

/** etcd waits this long for the entry that publishes its client URLs, and then sends it again. */
const PUBLISH_TIMEOUT_MS = 7000;

/**
 * Whether a new learner that lists its own client URLs may get its quota back, although it does not serve yet. If those
 * URLs have arrived inside a snapshot, it has caught up, and only waits for etcd's timeout. It has no metrics, so the size
 * of its files has to do.
 */
function canRestartEarly({ own, status }: ListedMember, ranMs: number): boolean {
  // After a slower start, it may still have many writes to apply.
  if (ranMs >= PUBLISH_TIMEOUT_MS) return false;
  if (!own.isLearner || status?.role !== "starting" || status.snapshotBytes === undefined) return false;
  return needsQuotaBack({ ...status, dbBytes: status.snapshotBytes });
}

const HEALING_RETRY_MS = { quick: 5000, slow: 60_000 };
/** A failure that a busy or starting cluster can also cause counts after this many attempts in a row. */
const ATTEMPTS_MIN = 6;

/**
 * Repeats the check that a member could be replaced until it passes, and reports lasting failures to `onFault`.
 * @throws the errors of `sleep`, and unexpected errors of `check`.
 */
async function watchHealing(
  check: () => Promise<void>,
  sleep: (ms: number) => Promise<void>,
  logger: Logger,
  onFault: FaultListener,
): Promise<void> {
  let logged: ErrorCode | undefined;
  for (let attempts = 1; ; attempts++) {
    try {
      await check();
      if (logged !== undefined) logger.info("a new machine with these settings can now replace a member");
      return onFault(undefined);
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      const { code, problem, advice } = error;
      // A lost quorum says nothing about the settings, so it does not count as an attempt.
      if (code === "no_leader") attempts = 0;
      else if (code !== "unavailable" || attempts >= ATTEMPTS_MIN) {
        onFault({ code, problem, advice });
        if (code !== logged)
          logger.warn(
            { reason: error.message },
            "a new machine with these settings could not replace a member",
          );
        logged = code;
      }
    }
    await sleep(logged === undefined ? HEALING_RETRY_MS.quick : HEALING_RETRY_MS.slow);
  }
}

const LEARNER_POLL_MS = 5000;

/**
 * Removes learners that make no progress, even if no other machine is waiting to join, until the signal aborts. It only
 * polls its own member until that member is the leader and lists a learner.
 * @throws RefusedError, or the signal's reason.
 */
async function removeStalledLearners(
  context: AgentContext,
  { clusterId, memberId }: MemberIds,
  signal: AbortSignal,
): Promise<never> {
  const { machine, askAgent } = context;
  const clock = machine.clock(signal);
  const probe = createLearnerProbe(context, clusterId, signal);
  /** Waits for the next poll. Returns all members' peer URLs if this member leads and there is a learner to watch. */
  const awaitTurn = async (): Promise<readonly string[] | undefined> => {
    await clock.sleep(LEARNER_POLL_MS);
    const status = await askAgent({ id: memberId, peerUrls: machine.contact.peerUrls });
    const { role, cluster } = status?.member ?? {};
    const hasLearner = role === "leader" && cluster?.members.some(({ isLearner }) => isLearner) === true;
    return hasLearner ? cluster?.members.flatMap(({ peerUrls }) => peerUrls) : undefined;
  };
  for (;;) {
    const peerUrls = await awaitTurn();
    if (peerUrls === undefined) continue;
    const cluster = machine.openMembers(askAgent, signal).openCluster({ id: clusterId, peerUrls });
    const replacement = new Replacement(cluster, clock, machine.logger, probe);
    await withConnection(cluster, signal, async () => {
      do await replacement.removeStalledLearner(machine.policy.replaceAfterMs).catch(ignoreUnavailable);
      while ((await awaitTurn()) !== undefined);
    });
  }
}
