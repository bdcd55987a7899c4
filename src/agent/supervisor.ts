/**
 * Owns a machine's member and data. It performs the step that `chooseNextStep` returns, interrupts it when that choice
 * changes, and handles requests at the agent's port. The simulator runs this class with its own machine.
 */

import { setMaxListeners } from "node:events";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { must } from "#lib/assert.ts";
import { ignoreExpected, isExpectedError, RefusedError, toProblem } from "#lib/errors.ts";
import { MSG } from "#lib/log/log-messages.ts";
import type { Machine, MemberProcess } from "./machine.ts";
import { callBack } from "./membership/call-back.ts";
import { checkAndStoreRemoval, findMovedPeers } from "./membership/check-restart.ts";
import { joinCluster, type MemberStart } from "./membership/join-cluster.ts";
import { checkStartWithData } from "./membership/newcomer-checks.ts";
import { openFounding } from "./membership/open-founding.ts";
import { AttemptDriver } from "./recovery/attempt-driver.ts";
import { Greeter } from "./recovery/greeter.ts";
import { Rehearsal } from "./recovery/rehearsal.ts";
import type {
  AgentApi,
  BackupRequest,
  CallBackRequest,
  CallBackResult,
  InspectionQuery,
  RestartOrder,
  RestartResult,
} from "./rules/agent-api.ts";
import { type Greeting, recordAttempt, rememberLearner } from "./rules/agent-state.ts";
import { holdBackup } from "./rules/backups/held-backups.ts";
import type { KeySummary, LeaseSummary, PrefixOrder, PreviewOrder } from "./rules/backups/restored-keys.ts";
import type { Readiness } from "./rules/health/readiness.ts";
import {
  CHECKING_JOIN,
  type ListedBackup,
  type MachineStatus,
  type MemberExit,
} from "./rules/machine-status.ts";
import { type FailedStart, isCrash, type MemberFailures } from "./rules/member-failures.ts";
import { isMovedLearner, type RestartDecision, START } from "./rules/membership/decide-restart.ts";
import {
  chooseNextStep,
  isSameStep,
  type JoinTarget,
  type PeersVerdict,
  type SupervisorStep,
} from "./rules/next-step.ts";
import type { Attempt } from "./rules/recovery/attempt.ts";
import type { RecoveryOrder } from "./rules/recovery/recovery-request.ts";
import { createWaitLog, type JoinLogger, type WaitLog } from "./rules/wait-log.ts";
import type { AgentContext, Upkeep } from "./state/agent-context.ts";
import { announceExit, keepPolling } from "./state/keep-polling.ts";
import { LocalState } from "./state/local-state.ts";
import { raceWithAbort, withScope } from "./system/abort.ts";
import type { TokenReader } from "./token/token-reader.ts";
import { checkStop } from "./upkeep/check-stop.ts";
import { Restarter } from "./upkeep/restarter.ts";

/** The pause before a step that could not go on is tried again. */
const RETRY_MS = 5000;
/** Before a start and before an exit, the other agents get this long to answer. */
const GREETING_MS = 2000;
const FREEZE_POLL_MS = 25;

/** How the agent ends: with an exit code, in order to be started again, or because the cluster does not need it. */
export type AgentOutcome =
  | { readonly type: "exit"; readonly code: number }
  | { readonly type: "restart" }
  | Extract<MemberStart, { type: "full" }>;

/** An outcome ends the agent. Anything else becomes the `peers` input for choosing the next step. */
type StepResult = Exclude<AgentOutcome, { type: "restart" }> | PeersVerdict | undefined;

export class Supervisor implements AgentApi {
  readonly setFault: AgentContext["setFault"];
  readonly failures: MemberFailures;
  readonly #machine: Machine;
  readonly #local: LocalState;
  readonly #greeter: Greeter;
  readonly #rehearsal: Rehearsal;
  readonly #restarter: Restarter;
  readonly #upkeep: Upkeep;
  readonly #lifetime = new AbortController();
  /** Shows each reason to wait in the machine's status. */
  readonly #joinLogger: JoinLogger;
  readonly #wait: WaitLog;
  #peers: PeersVerdict | undefined;
  #current: { readonly step: SupervisorStep; readonly interrupt: () => void } | undefined;
  #driver: AttemptDriver | undefined;
  #driving: Promise<void> = Promise.resolve();
  readonly #stopping = new AbortController();

  /** The caller must make sure that no other agent or member uses the disk. @throws the errors of `Disk`. */
  constructor(machine: Machine, token: TokenReader, upkeep: Upkeep) {
    const { signal } = this.#lifetime;
    setMaxListeners(0, signal);
    const local = new LocalState(machine, token, signal);
    this.#machine = machine;
    this.#local = local;
    this.#rehearsal = new Rehearsal(local);
    this.#greeter = new Greeter(local, signal);
    this.#restarter = new Restarter(local, () => this.#reviewStep(), signal);
    this.#upkeep = upkeep;
    this.setFault = local.setFault;
    this.failures = local.failures;
    this.#joinLogger = {
      info: (fields, msg) => machine.logger.info(fields, msg),
      onWait: (reason, leftMs) => (local.activity = { type: "waiting", reason, leftMs }),
    };
    this.#wait = createWaitLog(this.#joinLogger, machine.clock(signal).now);
    local.resume();
    local.store.onChange = () => this.#reviewStep();
    token.onChange = () => this.#reviewStep();
  }

  /** Runs until the signal has shut the member down, or the machine has no place in the cluster. @throws RefusedError, EnvironmentError */
  async run(stop: AbortSignal): Promise<AgentOutcome> {
    void keepPolling(this.#local, this.#greeter, () => this.#checkIntroduction(), {
      signal: this.#lifetime.signal,
      stop,
    });
    try {
      while (!stop.aborted) {
        if (this.#local.restart === "stopping") {
          await this.#restarter.finish();
          if (this.#machine.policy.exitsToRestart) return { type: "restart" };
          this.#local.beginRun();
        }
        const result = await this.#takeStep(stop);
        if (result?.type === "exit" || result?.type === "full") return result;
        this.#peers = result;
      }
      return { type: "exit", code: 0 };
    } catch (error) {
      if (error instanceof RefusedError) await announceExit(this.#local, error, this.#lifetime.signal);
      throw error;
    } finally {
      this.#stopping.abort(
        new RefusedError("not_running", `the agent of ${this.#machine.contact.name} is stopping`),
      );
      const wasDriving = this.#local.driving !== undefined;
      await Promise.all([this.#driving, this.#local.backups.finished]);
      // Tell the others how the attempt ended, or they would stay frozen until this machine is back.
      if (wasDriving) await this.#greetPeers(this.#lifetime.signal);
      this.#lifetime.abort(this.#stopping.signal.reason);
    }
  }

  status(): Promise<MachineStatus> {
    return this.#local.readStatus();
  }

  /** Asks the other agents whether one more machine may stop. @throws once the agent has stopped. */
  checkStop(): Promise<Readiness> {
    return checkStop(this.#local, this.#lifetime.signal);
  }

  inspect(query: InspectionQuery): Promise<MachineStatus> {
    return this.#rehearsal.inspect(query, this.#lifetime.signal);
  }

  greet(greeting: Greeting): Promise<Greeting> {
    return Promise.resolve(this.#greeter.handleGreeting(greeting));
  }

  callBack(caller: CallBackRequest): Promise<CallBackResult> {
    return callBack(this.#machine, caller, this.#lifetime.signal);
  }

  backUp(request: BackupRequest): Promise<ListedBackup> {
    return this.#local.backups.takeNow(request);
  }

  previewLeases(backup: PreviewOrder): Promise<LeaseSummary> {
    const summary = this.#machine.previews.previewLeases(backup, this.#stopping.signal);
    return this.#local.noteDamage(backup, summary);
  }

  restorePrefix(order: PrefixOrder): Promise<KeySummary> {
    const summary = this.#machine.previews.restorePrefix(order, this.#stopping.signal);
    return order.step.type === "fetch" ? this.#local.noteDamage(order.step.backup, summary) : summary;
  }

  discardPrefix({ id }: Pick<PrefixOrder, "id">): Promise<void> {
    return this.#machine.previews.discard(id);
  }

  restart(order: RestartOrder): Promise<RestartResult> {
    return this.#restarter.restart(order);
  }

  async freeze(attempt: Attempt): Promise<void> {
    const { store } = this.#local;
    const { signal } = this.#stopping;
    signal.throwIfAborted();
    const now = this.#machine.clock(signal).date();
    store.update((state) => holdBackup(recordAttempt(state, { ...attempt, isOwn: false }), attempt, now));
    this.#reviewStep();
    // Stop waiting if the attempt ends meanwhile. Its driver notices that when it inspects this machine again.
    const isOpen = (): boolean => store.current.attempts.some(({ id }) => id === attempt.id);
    while (this.#current?.step.type !== "freeze" && isOpen())
      await this.#machine.clock(signal).sleep(FREEZE_POLL_MS);
  }

  // oxlint-disable-next-line require-await -- an exception must reject the promise
  async recover(order: RecoveryOrder): Promise<void> {
    this.#stopping.signal.throwIfAborted();
    const previous = this.#driver;
    if (previous?.attempt.id === order.id) return;
    const driver = new AttemptDriver(this.#local, this, order);
    // Set the driver first: recording triggers `#reviewStep`, which must not stop this machine's member yet.
    this.#driver = driver;
    try {
      driver.record();
    } catch (error) {
      this.#driver = previous;
      throw error;
    }
    previous?.cancel();
    this.#greeter.setParticipants(order.machines);
    // Two drivers must not use the staging folder at the same time.
    this.#driving = this.#driving.then(() => driver.run(this.#stopping.signal));
  }

  #chooseStep(): SupervisorStep {
    const { store, data, token } = this.#local;
    const sparedId = this.#driver?.sparesOwnMember ? this.#driver.attempt.id : undefined;
    const state = { ...store.current, attempts: store.current.attempts.filter(({ id }) => id !== sparedId) };
    return chooseNextStep({ state, data, report: token.report, peers: this.#peers });
  }

  /** Interrupts the current step if another one is due. Runs after each change of the state or the token. */
  #reviewStep(): void {
    if (this.#driver?.isOpen === false) this.#driver.cancel();
    const isOrdered = this.#local.restart === "stopping";
    if (this.#current !== undefined && (isOrdered || !isSameStep(this.#current.step, this.#chooseStep())))
      this.#current.interrupt();
    void this.#greeter.callAll();
  }

  #takeStep(stop: AbortSignal): Promise<StepResult> {
    const step = this.#chooseStep();
    // Set a verdict if there is none, so that `chooseNextStep` returns this step for as long as the member runs.
    if (step.type === "run") this.#peers ??= START;
    const peers = this.#peers;
    return withScope(stop, async (signal, interrupt) => {
      this.#current = { step, interrupt };
      try {
        const result = await this.#perform(step, signal, stop).catch((error: unknown) => {
          // A machine without data only gets here if it cannot join, which a person has to correct first.
          const isFinal = step.type === "exit" || step.type === "bootstrap" || step.type === "join";
          if (isFinal || signal.aborted || !isExpectedError(error)) throw error;
          return this.#backOff(toProblem(error), signal);
        });
        // Discard the result of an interrupted step. Its requests were aborted, so the result proves nothing.
        if (!signal.aborted || (stop.aborted && result?.type === "exit")) return result;
      } catch (error) {
        // Ignore an interrupted step's errors, unless the member could not be stopped and so is not frozen.
        if (!signal.aborted || (step.type === "run" && error !== signal.reason)) throw error;
      } finally {
        this.#current = undefined;
      }
      return this.#peers === peers ? undefined : this.#peers;
    });
  }

  async #perform(step: SupervisorStep, signal: AbortSignal, stop: AbortSignal): Promise<StepResult> {
    const local = this.#local;
    const { disk, logger } = this.#machine;
    switch (step.type) {
      case "install":
        disk.install();
        local.readData();
        local.failures.clear();
        local.store.update((state) => ({ ...state, founding: "start" }));
        return undefined;
      case "freeze":
        logger.warn({ reason: step.reason }, "this machine is frozen for a recovery");
        local.activity = { type: "frozen", reason: step.reason };
        return this.#rehearsal
          .lendPorts(raceWithAbort(new Promise<never>(() => {}), signal), signal)
          .finally(() => (local.activity = { type: "starting" }));
      case "check": {
        const [decision] = await Promise.all([this.#check(false, signal), this.#greetPeers(signal)]);
        return decision;
      }
      case "bootstrap":
        return this.#bootstrap(signal);
      case "join":
        return this.#join(step.target, signal);
      case "run":
        return this.#runMember(step, signal, stop);
      case "wait":
        return this.#pause(step.reason, signal);
      case "fail":
        await this.#backOff(step, signal);
        if (local.data?.isUnreadable) local.readData();
        return undefined;
      case "exit":
        throw new RefusedError(step.code, `cannot start from ${local.data?.path}: ${step.problem}`, {
          advice: step.advice,
        });
      default:
        return step satisfies never;
    }
  }

  async #pause(reason: string, signal: AbortSignal): Promise<undefined> {
    this.#wait(reason);
    await this.#machine.clock(signal).sleep(RETRY_MS);
    return undefined;
  }

  /** Reports a failure, and pauses. The failed step stays current, so a freeze or a recovery interrupts the pause. */
  async #backOff(failed: FailedStart, signal: AbortSignal): Promise<undefined> {
    const pauseMs = this.failures.record(failed);
    const { problem: error, advice: hint, exitCode, attempts } = this.failures.current ?? {};
    this.#local.activity = { type: "failed", reason: error };
    this.#machine.logger.warn({ error, hint, "exit-code": exitCode, attempts }, MSG.memberFailed);
    await this.#machine.clock(signal).sleep(pauseMs);
    return undefined;
  }

  #greetPeers(signal: AbortSignal): Promise<void> {
    return Promise.race([this.#greeter.callAll(), this.#machine.clock(signal).sleep(GREETING_MS)]);
  }

  #check(isDry: boolean, signal: AbortSignal): Promise<RestartDecision> {
    const data = must(this.#local.data, () => "only data is checked");
    return checkAndStoreRemoval(
      this.#local,
      { data, introduction: this.#greeter.introduction, isDry },
      signal,
    );
  }

  /**
   * Checks the running member against a cluster that has called this agent. If all its known peers are gone, only such
   * a call can tell it their new addresses, that it was removed, or that its data belongs to another cluster.
   */
  async #checkIntroduction(): Promise<void> {
    const current = this.#current;
    const { introduction } = this.#greeter;
    if (introduction === undefined || current?.step.type !== "run") return;
    const own = introduction.members.find(({ id }) => id === this.#local.data?.memberId);
    // Stop a learner that has moved. It has no vote, and while it runs, the check would mistake it for a copy of
    // itself.
    if (isMovedLearner(own, this.#machine.contact)) return current.interrupt();
    const decision = await this.#check(true, this.#lifetime.signal);
    // `id_taken` is harmless here, because the "copy" that the check has found is the running member itself.
    const mayRun = decision.type === "start" || (decision.type === "reject" && decision.code === "id_taken");
    if (mayRun) {
      this.#greeter.introduction = undefined;
      const urls = await findMovedPeers(this.#local, introduction, this.#lifetime.signal);
      if (this.#current === current) this.#local.introducedUrls = urls;
      return;
    }
    if (this.#current !== current || this.#local.serving !== undefined) return;
    this.#peers = decision;
    this.#reviewStep();
  }

  async #bootstrap(signal: AbortSignal): Promise<PeersVerdict> {
    const founding = openFounding(this.#local, this.#joinLogger, signal);
    this.#machine.disk.prepareToJoin();
    const result = await founding.begin();
    if (result.type === "join") return { type: "founded" };
    const { cluster } = result;
    return { type: "new", cluster, clusterId: formatId(foundCluster(cluster.members, cluster.token).id) };
  }

  async #join(target: JoinTarget, signal: AbortSignal): Promise<StepResult> {
    const getTarget = (): JoinTarget => {
      const step = this.#chooseStep();
      return step.type === "join" && step.target.clusterId === target.clusterId ? step.target : target;
    };
    const hasData = this.#local.data !== undefined;
    const mustStay = hasData || this.#peers === undefined;
    // The failures of the member that this machine gives up say nothing about the next one, unless both are learners.
    if (hasData && this.#local.countUnpromoted(target.clusterId) === 0) this.failures.clear();
    if (this.#local.activity.type !== "waiting")
      this.#joinLogger.onWait?.(`${CHECKING_JOIN} ${target.clusterId}`);
    try {
      this.#machine.disk.prepareToJoin();
      const start = await joinCluster(this.#local, getTarget, this.#joinLogger, signal);
      return start.type === "full" ? start : { ...start, clusterId: target.clusterId };
    } catch (error) {
      // With data or during a recovery, keep trying instead of exiting. The operator's commands show the error, and the
      // next recovery may need this machine.
      if (!mustStay || !isExpectedError(error)) throw error;
      return this.#pause(error.message, signal);
    }
  }

  async #runMember(
    { initial }: Extract<SupervisorStep, { type: "run" }>,
    signal: AbortSignal,
    stop: AbortSignal,
  ): Promise<StepResult> {
    const local = this.#local;
    const { disk, member } = this.#machine;
    const kept = initial === undefined ? local.data : undefined;
    local.setWarnings(kept === undefined ? [] : await checkStartWithData(local, kept, signal));
    signal.throwIfAborted();
    const old = initial && local.data;
    if (old !== undefined) {
      disk.moveAside(old.damage ?? "this machine has been added to the cluster as a new member");
      local.readData();
    }
    local.store.remember((state) => ({
      ...(initial?.type === "existing" ? rememberLearner(state, initial.clusterId) : state),
      token: local.token.name || undefined,
      previousToken: local.token.previous?.name,
      lastWrite: local.data?.lastWrite ?? state.lastWrite,
      member: initial === undefined && local.token.matchesLastStart(state) ? state.member : undefined,
    }));
    if (initial === undefined) disk.mark.remove();
    this.#greeter.introduction = undefined;
    const clusterId = initial?.clusterId ?? local.data?.clusterId;
    const hasQuota = this.#machine.policy.quotaBytes < Number.MAX_SAFE_INTEGER;
    local.isQuotaLifted = hasQuota && local.store.current.liftsQuotaIn === clusterId;
    const process = await member.start({ initial, liftsQuota: local.isQuotaLifted });
    const { now } = this.#machine.clock(signal);
    const startedAtMs = now();
    local.setProcess(process);
    local.activity = { type: "running" };
    const exit = await withScope(signal, (scope, end) => {
      local.restartMember = () => {
        local.activity = { type: "stopping" };
        end();
      };
      void this.#upkeep(local, scope);
      return raceWithAbort(process.exited, scope).catch(() => undefined);
    });
    if (stop.aborted) {
      local.activity = { type: "stopping" };
      return { type: "exit", code: (await process.shutDown()).code };
    }
    if (exit === undefined) await this.#stopMember(process, signal);
    local.setProcess(undefined);
    local.activity = { type: "starting" };
    local.readData();
    // After a crash, the member's next start is more urgent, and the last piece is stored beside it.
    if (exit === undefined) await local.backups.finished;
    return exit && this.#afterExit(exit, now() - startedAtMs, signal);
  }

  /** Stops a member that has to run no longer. Only a restart is graceful. */
  async #stopMember(process: MemberProcess, signal: AbortSignal): Promise<void> {
    if (this.#local.restart === "stopping") return this.#restarter.stopMember(process);
    // Only `restartMember` ends the run without an exit or an interruption.
    if (!signal.aborted) await raceWithAbort(process.shutDown(), signal).catch(() => {});
    if (signal.aborted) await process.kill();
  }

  /** Handles an exit that the agent did not ask for. That is a failure, unless the member has been removed. */
  async #afterExit(exit: MemberExit, ranMs: number, signal: AbortSignal): Promise<StepResult> {
    const local = this.#local;
    const failed = { problem: exit.error, exitCode: exit.code, ranMs };
    if (exit.code !== 0 || local.data === undefined) {
      // Look for damage that only a full read finds. If that fails too, the member's own error has to do.
      const inspecting =
        isCrash(exit) && local.data ? local.inspectData(signal).catch(ignoreExpected) : undefined;
      await Promise.all([this.#backOff(failed, signal), inspecting]);
      return undefined;
    }
    // Clear the current step. The check can change the next step, and an interruption would hide its result.
    const current = this.#current;
    this.#current = undefined;
    const decision = await this.#check(true, signal);
    if (
      decision.type === "reject" &&
      decision.code === "member_removed" &&
      local.store.current.attempts.length === 0
    ) {
      this.#machine.logger.info({ reason: decision.problem }, "the member has stopped");
      return { type: "exit", code: 0 };
    }
    if (decision.type !== "start") return undefined;
    const { members, memberId } = local.data;
    if (decision.isUnlisted || (members.length > 0 && !members.some(({ id }) => id === memberId)))
      return {
        type: "wait",
        reason: "this member seems to have been removed, and its cluster has no quorum",
      };
    this.#current = current;
    this.#reviewStep();
    return this.#backOff(failed, signal);
  }
}
