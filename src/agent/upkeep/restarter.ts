/** An agent's part in `quorate restart`: it waits for its turn, and then has the supervisor stop the member. */

import { listMemberPeerUrls } from "#discovery-api/signed/members.ts";
import { checkVersion } from "#etcd-core/cluster/check-version.ts";
import { EnvironmentError, hasCode, isExpectedError, RefusedError } from "#lib/errors.ts";
import type { MemberProcess, OpenCluster } from "../machine.ts";
import type { RestartOrder, RestartResult } from "../rules/agent-api.ts";
import { checkUpgrade } from "../rules/etcd-releases.ts";
import { isLearnerMachine, type MachineStatus, toMemberEvidence } from "../rules/machine-status.ts";
import type { JoinLock } from "../rules/membership/survey.ts";
import { assessRestart, needsTurn } from "../rules/restart.ts";
import type { LocalState } from "../state/local-state.ts";
import { raceWithAbort, withConnection, withScope } from "../system/abort.ts";
import { checkStop } from "./check-stop.ts";

/** A member that has not shut down after this long hangs, and is killed. etcd waits about 7 s for its clients' streams. */
const SHUTDOWN_MS = 30_000;
/** A leader frees the lock through the member that it has just stopped. If that fails, the lock expires by itself. */
const RELEASE_MS = 1000;

export class Restarter {
  readonly #local: LocalState;
  readonly #interrupt: () => void;
  readonly #signal: AbortSignal;
  #answer: Promise<RestartResult> | undefined;
  #turn: Promise<void> = Promise.resolve();
  #onStopped: () => void = () => undefined;

  /** @param interrupt Ends the supervisor's current step. The supervisor then calls `stopMember` and `finish`. */
  constructor(local: LocalState, interrupt: () => void, signal: AbortSignal) {
    this.#local = local;
    this.#interrupt = interrupt;
    this.#signal = signal;
  }

  /** Implements `AgentApi.restart`. Concurrent orders share one attempt. */
  restart({ run, force }: RestartOrder): Promise<RestartResult> {
    if (run !== this.#local.run || this.#local.restart === "stopping") return Promise.resolve({});
    this.#answer ??= new Promise<RestartResult>((resolve, reject) => {
      this.#turn = this.#takeTurn(force, () => resolve({})).catch((error: unknown) => {
        if (error instanceof EnvironmentError) resolve({ waitingFor: error.problem });
        else reject(error);
      });
    }).finally(() => (this.#answer = undefined));
    return this.#answer;
  }

  /** Stops the member gracefully, so that a leader first hands over. @throws the errors of `MemberProcess.kill`. */
  async stopMember(process: MemberProcess): Promise<void> {
    if ((await this.#waitAtMost(process.shutDown(), SHUTDOWN_MS)) === undefined) await process.kill();
  }

  /** Ends the turn, once the member has stopped. From then on, the member's absence holds back the other machines. */
  async finish(): Promise<void> {
    this.#onStopped();
    await this.#waitAtMost(this.#turn, RELEASE_MS);
  }

  #waitAtMost<T>(work: Promise<T>, ms: number): Promise<T | void> {
    return withScope(this.#signal, (scope) =>
      Promise.race([work, this.#local.machine.clock(scope).sleep(ms)]),
    );
  }

  /** Resolves once the member has stopped. @throws EnvironmentError if it is not this machine's turn. */
  async #takeTurn(force: boolean, onGranted: () => void): Promise<void> {
    const local = this.#local;
    const signal = this.#signal;
    const stop = (): Promise<void> => this.#stop(onGranted);
    const own = await local.readStatus();
    if (!needsTurn(own)) return stop();
    // Ask once without the flag, because the flag also takes this machine out of its load balancer.
    await this.#checkOthers(force);
    const { clusterId: id = "", members = [] } = own.member?.cluster ?? {};
    const network = local.machine.openMembers(local.askAgent, signal);
    const cluster = network.openCluster({ id, peerUrls: listMemberPeerUrls(members) });
    await withConnection(cluster, signal, async () => {
      const lock = await this.#prepare(cluster, own, force);
      try {
        // Each agent sets its flag before it reads the others' flags, so if two try at once, at least one backs off.
        local.restart = "checking";
        await this.#checkOthers(force);
        await stop();
      } finally {
        if (local.restart === "checking") local.restart = undefined;
        await lock?.release();
      }
    });
  }

  /**
   * Checks the installed program against the cluster, and takes the lock that keeps the members from changing. It goes
   * without both if the restart may be the very cure for what prevents them, such as a full database or wrong credentials.
   * @throws RefusedError incompatible, EnvironmentError
   */
  async #prepare(cluster: OpenCluster, own: MachineStatus, force: boolean): Promise<JoinLock | undefined> {
    // No member change relies on a voter that does not serve. A learner, however, may be promoted at any moment.
    if (!toMemberEvidence(own).serves && !isLearnerMachine(own)) return undefined;
    try {
      const { versions, alarm } = await cluster.survey();
      const installed = await this.#local.machine.member.readVersion(this.#signal);
      if (versions !== undefined && !versions.isDowngrading) checkVersion(installed, versions);
      checkUpgrade(own, installed);
      if (alarm !== undefined) return undefined;
      const lock = await cluster.tryLock();
      if (lock !== undefined) return lock;
      throw new EnvironmentError("locked", "another machine is restarting, or is changing the members");
    } catch (error) {
      if (!isExpectedError(error) || hasCode(error, "incompatible") || hasCode(error, "locked")) throw error;
      if (force || error instanceof RefusedError) return undefined;
      throw error;
    }
  }

  async #checkOthers(force: boolean): Promise<void> {
    const { isReady, reason } = await checkStop(this.#local, this.#signal, (evidence, awaitedIndex) =>
      assessRestart(evidence, force, awaitedIndex),
    );
    if (!isReady) throw new EnvironmentError("unavailable", reason);
  }

  #stop(onGranted: () => void): Promise<void> {
    const local = this.#local;
    const { contact, logger, policy } = local.machine;
    this.#signal.throwIfAborted();
    if (local.activity.type === "stopping")
      throw new EnvironmentError("unavailable", `${contact.name} is stopping`);
    if (local.store.current.attempts.length > 0 || local.store.current.founding === "install")
      throw new EnvironmentError("unavailable", `${contact.name} takes part in a recovery`);
    logger.info(
      policy.exitsToRestart
        ? "exiting for `quorate restart`"
        : "restarting only the member for `quorate restart`, because nothing would start this agent again",
    );
    const stopped = new Promise<void>((resolve) => (this.#onStopped = resolve));
    local.restart = "stopping";
    this.#interrupt();
    onGranted();
    return raceWithAbort(stopped, this.#signal);
  }
}
