/** Steps 5 and 6 of a recovery, on the chosen machine: check, freeze, ask again, build, and commit or abort. */

import { formatId } from "#etcd-api/proto/member-id.ts";
import { type FoundedCluster, foundCluster } from "#etcd-core/members/founding.ts";
import { isExpectedError, type Problem, RefusedError, toProblem } from "#lib/errors.ts";
import { logBug } from "#lib/log/log-bug.ts";
import { findMachines } from "../api/find-machines.ts";
import type { AgentNetwork } from "../machine.ts";
import type { AgentApi } from "../rules/agent-api.ts";
import { abortAttempt, commitAttempt, recordAttempt } from "../rules/agent-state.ts";
import { holdBackup } from "../rules/backups/held-backups.ts";
import { listAgentAddresses, toContact } from "../rules/contact.ts";
import { GENERATION_REVISIONS } from "../rules/lineage.ts";
import type { AnsweringMachine, MachineSurvey } from "../rules/machine-survey.ts";
import type { Attempt, AttemptStep } from "../rules/recovery/attempt.ts";
import { needsPresent } from "../rules/recovery/carryover.ts";
import { confirmPlan, createLineage } from "../rules/recovery/confirm-plan.ts";
import {
  formatCommand,
  formatExactCommand,
  LEASES_FLAG,
  type RecoveryOrder,
  USERS_FLAG,
} from "../rules/recovery/recovery-request.ts";
import type { LocalState } from "../state/local-state.ts";
import { withScope } from "../system/abort.ts";

/**
 * This machine's address in a survey. Calls to it bypass the network, so a recovery works even if the machine's own
 * port or certificate is broken.
 */
const SELF = "self";
const RETRY_MS = 1000;
/** The polling interval and the timeout while waiting for the other agents to call back. They normally call at once. */
const CALL_BACK = { pauseMs: 100, limitMs: 12_000 };
const AGAIN = "run the command again";
const WITHOUT_SERVICE =
  "if the plan shows a machine that is not yours, somebody has the secret, so name your machines with --machine";

export class AttemptDriver {
  readonly attempt: Attempt;
  /**
   * Keeps this machine's member running until the others are frozen. If it is the leader, no other log can then get
   * ahead of its own.
   */
  sparesOwnMember = true;
  /** Cancels the running attempt. The supervisor calls this once the attempt is no longer recorded. */
  cancel: () => void = () => undefined;
  readonly #local: LocalState;
  readonly #order: RecoveryOrder;
  readonly #cluster: FoundedCluster;
  readonly #network: AgentNetwork;

  /** @param self This machine's own agent. */
  constructor(local: LocalState, self: AgentApi, order: RecoveryOrder) {
    const { contact, agents } = local.machine;
    const { id, generation, replaces, request } = order;
    this.#local = local;
    this.#order = order;
    this.#cluster = foundCluster(new Map([[contact.name, contact.peerUrls]]), id);
    this.#network = {
      connect: (address, signal) => (address === SELF ? self : agents.connect(address, signal)),
      probePeer: (url, signal) => agents.probePeer(url, signal),
    };
    const clusterId = formatId(this.#cluster.id);
    this.attempt = {
      id,
      generation,
      clusterId,
      chosen: toContact(contact),
      replaces,
      command: formatExactCommand(order),
      typedCommand: formatCommand(request),
      backup: order.source.backup,
    };
  }

  /**
   * Records the attempt durably.
   * @throws RefusedError, or the disk's errors. In that case nothing has changed.
   */
  record(): void {
    const { machine, store } = this.#local;
    if (this.#order.source.instance !== machine.instance)
      throw new RefusedError(
        "not_recovered",
        `${machine.contact.name} has restarted since the plan was made`,
        { advice: AGAIN },
      );
    const attempt = { ...this.attempt, isOwn: true };
    const now = machine.clock(new AbortController().signal).date();
    store.update((state) => holdBackup(recordAttempt(state, attempt), attempt, now));
    this.#local.driving = { id: this.attempt.id, step: "check" };
  }

  /** Drives the attempt until it has durably committed or aborted, unless the agent stops first. Never rejects. */
  async run(stopping: AbortSignal): Promise<void> {
    const { logger, contact } = this.#local.machine;
    try {
      await withScope(stopping, (signal, cancel) => {
        this.cancel = cancel;
        return this.#drive(signal);
      });
    } catch (error) {
      if (!isExpectedError(error) && this.isOpen && !stopping.aborted) logBug(logger, "recover", error);
      await this.#abort(
        stopping.aborted ? { problem: `${contact.name} was stopped`, advice: AGAIN } : toProblem(error),
        stopping,
      );
    } finally {
      if (this.#local.driving?.id === this.attempt.id) this.#local.driving = undefined;
    }
  }

  get isOpen(): boolean {
    return this.#local.store.current.attempts.some(({ id }) => id === this.attempt.id);
  }

  async #drive(signal: AbortSignal): Promise<void> {
    const { machine, store } = this.#local;
    const { disk, logger } = machine;
    const { id, generation, clusterId } = this.attempt;
    const { source, request, reach } = this.#order;

    this.#beginStep("check");
    disk.discard();
    const before = await this.#findMachines(signal);
    await this.#awaitCalls(before, signal);
    // If the order's generation is higher than this machine's own plan needs, the operator's command got a response
    // that this machine does not get.
    if (confirmPlan(this.#order, before).generation < generation)
      throw new RefusedError(
        "not_recovered",
        "the plan is based on a response that the chosen machine cannot confirm",
        {
          advice: `${AGAIN}; ${WITHOUT_SERVICE}`,
        },
      );
    if (source.backup !== undefined) {
      const fetching = disk.fetchBackup(source.backup, request.origin, signal, reach);
      await this.#local.noteDamage({ name: source.backup, origin: request.origin }, fetching);
    }

    this.#beginStep("freeze");
    const frozen = await this.#freeze(before, signal);
    const plan = confirmPlan(this.#order, frozen);

    if (plan.backsUp) {
      this.#beginStep("back-up");
      const { data } = plan.source.machine;
      // Label the backup with the database's revision, not the log's. The log's last entries may never be committed,
      // and after an abort their revision would make the cluster look rolled back.
      const committed = { generation: data?.generation ?? 1, revision: data?.contents?.revision ?? 0 };
      const backup = await withAdvice(
        disk.backUpStopped(committed, signal),
        "cannot back up the present state",
        "repair that, or add --skip-backup, since every machine keeps its present data anyway",
      );
      store.remember((state) => holdBackup(state, { backup, generation }, machine.clock(signal).date()));
    }

    this.#beginStep("build");
    const from =
      source.backup === undefined
        ? ({ type: "data", folder: source.folder } as const)
        : ({ type: "backup" } as const);
    const { carryover: planned } = this.#order;
    const carryover = planned && needsPresent(planned) ? planned : undefined;
    const leftIds = await withAdvice(
      disk.build(
        { source: from, carryover, cluster: this.#cluster, revision: generation * GENERATION_REVISIONS },
        signal,
      ),
      "cannot build the new cluster",
      carryover === undefined
        ? "repair that, or choose other data with `quorate recover --from` or `quorate restore --time`"
        : `repair that, or choose another --time; if the present data is the cause, add ${USERS_FLAG} ${LEASES_FLAG}`,
    );
    const members = this.#cluster.members.map((each) => ({
      ...each,
      id: formatId(each.id),
      agentPort: machine.contact.agentPort,
    }));
    const lineage = createLineage(
      plan,
      frozen,
      { clusterId, generation, members, leftIds },
      this.#order.replaces,
    );
    signal.throwIfAborted();
    store.update((state) => commitAttempt(state, id, lineage));
    logger.info({ "cluster-id": clusterId, generation }, "committed the recovery");
  }

  #findMachines(signal: AbortSignal): Promise<MachineSurvey> {
    const { machines, request } = this.#order;
    return findMachines({
      network: this.#network,
      addresses: [SELF],
      contacts: [...machines, ...(request.report?.members ?? [])],
      query: { origin: request.origin, reusesListing: true },
      date: this.#local.machine.clock(signal).date,
      signal,
    });
  }

  /**
   * Waits until every machine in the survey is trusted. Anybody with the secret can announce an address and pose there
   * as a silent member. So a machine counts only if this machine's own disk lists it, or if it has called this agent's
   * port.
   */
  async #awaitCalls({ machines }: MachineSurvey, signal: AbortSignal): Promise<void> {
    const { machine, addresses, data } = this.#local;
    const clock = machine.clock(signal);
    const listed = [machine.contact, ...(data?.members ?? []).map((member) => addresses.withPort(member))];
    for (const untilMs = clock.now() + CALL_BACK.limitMs; ; await clock.sleep(CALL_BACK.pauseMs)) {
      const known = [SELF, ...[...listed, ...addresses.listCallers(clock.now())].flatMap(listAgentAddresses)];
      const untrusted = machines.find(({ address }) => !known.includes(address));
      if (untrusted === undefined) return;
      if (clock.now() >= untilMs)
        throw new RefusedError(
          "not_recovered",
          `${untrusted.name} at ${untrusted.address} answers, but has not called ${machine.contact.name} back`,
          { advice: `let the machines reach each other's agent port, and ${AGAIN}; ${WITHOUT_SERVICE}` },
        );
    }
  }

  /**
   * Freezes all machines, this one last. Then asks them again, now that their logs can no longer grow and their ports
   * are free for a trial start, and returns the new survey.
   */
  async #freeze(before: MachineSurvey, signal: AbortSignal): Promise<MachineSurvey> {
    const isSelf = ({ instance }: AnsweringMachine): boolean => instance === this.#local.machine.instance;
    const call = <T>(machine: AnsweringMachine, send: (agent: AgentApi) => Promise<T>): Promise<T> =>
      withAdvice(
        send(this.#network.connect(isSelf(machine) ? SELF : machine.address, signal)),
        `cannot freeze ${machine.name}`,
        `repair that machine, for example by freeing disk space, and ${AGAIN}; if it keeps failing, stop \`quorate join\` there first`,
      );
    const freeze = (machine: AnsweringMachine): Promise<void> =>
      call(machine, (agent) => agent.freeze(this.attempt));
    await Promise.all(before.machines.filter((machine) => !isSelf(machine)).map(freeze));
    this.sparesOwnMember = false;
    await Promise.all(before.machines.filter(isSelf).map(freeze));

    const inspectAgain = async (machine: AnsweringMachine): Promise<AnsweringMachine> => {
      const status = await call(machine, (agent) =>
        agent.inspect({ origin: this.#order.request.origin, reusesListing: true }),
      );
      if (!status.attempts.some(({ id }) => id === this.attempt.id))
        throw new RefusedError("not_recovered", `${machine.name} is no longer frozen for this recovery`, {
          advice: AGAIN,
        });
      return { ...status, address: machine.address, clockAheadMs: machine.clockAheadMs };
    };
    // Skip this machine's free-space check this time. It has passed before, and the fetched backup has since used some
    // of that space.
    const machines = (await Promise.all(before.machines.map(inspectAgain))).map((each) =>
      isSelf(each) ? { ...each, freeBytes: Number.MAX_SAFE_INTEGER } : each,
    );
    return { ...before, machines };
  }

  /**
   * Records the abort, and retries until it is durable. No other machine may hear of it earlier, because a commit whose
   * write failed may still have reached the disk.
   */
  async #abort(why: Problem, stopping: AbortSignal): Promise<void> {
    const { machine, store } = this.#local;
    const tryTo = (action: string, work: () => void): boolean => {
      try {
        work();
        return true;
      } catch (error) {
        machine.logger.warn({ error }, `cannot ${action}`);
        return false;
      }
    };
    for (;;) {
      const isAborted = tryTo("record that the recovery has ended", () =>
        store.update((state) => abortAttempt(state, this.attempt.id, why)),
      );
      // Remove the staged data even if the write has failed. On a full disk, that makes room for the next try.
      tryTo("remove the data that the recovery has staged", () => machine.disk.discard());
      if (isAborted || stopping.aborted) break;
      await machine
        .clock(stopping)
        .sleep(RETRY_MS)
        .catch(() => undefined);
    }
    const { problem } = store.current.aborted.find(({ id }) => id === this.attempt.id) ?? why;
    machine.logger.warn(
      { reason: problem, command: this.attempt.command },
      "aborted the recovery, and kept this machine's data",
    );
  }

  #beginStep(step: AttemptStep): void {
    if (!this.isOpen) throw new RefusedError("attempt_superseded", "the attempt has ended");
    this.#local.driving = { id: this.attempt.id, step };
    this.#local.machine.logger.info({ command: this.attempt.command, step }, "recovering the cluster");
  }
}

async function withAdvice<T>(work: Promise<T>, action: string, advice: string): Promise<T> {
  try {
    return await work;
  } catch (cause) {
    if (!isExpectedError(cause) || cause.code === "attempt_superseded") throw cause;
    throw new RefusedError("not_recovered", `${action}: ${cause.problem}`, { advice, cause });
  }
}
