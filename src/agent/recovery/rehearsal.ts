/**
 * Tries what this machine would have to do after a recovery's commit, whether it starts the new cluster or joins it. The
 * plan checks everything else, because that depends on the chosen machine (`rules/recovery/check-joins.ts`).
 */

import { sharesUrl } from "#discovery-api/signed/members.ts";
import { isExpectedError, type Problem, toProblem } from "#lib/errors.ts";
import { checkReachable } from "../membership/call-back.ts";
import { checkNoProxy, tryProgram } from "../membership/newcomer-checks.ts";
import type { InspectionQuery } from "../rules/agent-api.ts";
import type { Contact } from "../rules/contact.ts";
import type { MachineStatus } from "../rules/machine-status.ts";
import type { LocalState } from "../state/local-state.ts";

export class Rehearsal {
  readonly #local: LocalState;
  /** Set while the member's ports are lent. */
  #loan: AbortSignal | undefined;
  #trial: Promise<void> | undefined;

  constructor(local: LocalState) {
    this.#local = local;
  }

  /**
   * Allows trial starts during a wait in which the member stays stopped, and settles once its ports are free again. At
   * any other time the member may be using them, and a second copy of a wrapper such as `docker run` could disturb it.
   * @param signal Interrupts the wait, and with it any trial.
   */
  async lendPorts<T>(wait: Promise<T>, signal: AbortSignal): Promise<T> {
    this.#loan = signal;
    try {
      return await wait;
    } finally {
      this.#loan = undefined;
      await this.#trial?.catch(() => undefined);
    }
  }

  /** Implements `AgentApi.inspect`. */
  async inspect(query: InspectionQuery, signal: AbortSignal): Promise<MachineStatus> {
    const local = this.#local;
    const [status, obstacle] = await Promise.all([local.inspect(query), this.#findObstacle(signal)]);
    const quotaBytes = Math.min(local.machine.policy.quotaBytes, Number.MAX_SAFE_INTEGER);
    // A trial start may have found another version since the status was read, and has taken a while.
    const time = local.machine.clock(signal).date();
    return { ...status, obstacle, quotaBytes, carriesOver: true, programVersion: local.programVersion, time };
  }

  /** Returns the first step that would fail, if any. */
  async #findObstacle(signal: AbortSignal): Promise<Problem | undefined> {
    const { machine, store, addresses } = this.#local;
    const attempt = store.current.attempts.at(-1);
    const callers = addresses.listCallers(machine.clock(signal).now());
    const contacts = attempt?.isOwn === false ? [attempt.chosen] : callers;
    const others = contacts.filter((each) => !sharesUrl(each, machine.contact));
    try {
      await machine.disk.tryMoves(signal);
      checkNoProxy(machine, others);
      if (this.#loan !== undefined)
        this.#trial ??= this.#tryPorts(others, this.#loan).finally(() => (this.#trial = undefined));
      await this.#trial;
      return undefined;
    } catch (error) {
      signal.throwIfAborted();
      if (!isExpectedError(error)) throw error;
      return toProblem(error);
    }
  }

  async #tryPorts(others: readonly Contact[], signal: AbortSignal): Promise<void> {
    try {
      await tryProgram(this.#local, signal);
      await checkReachable(this.#local.machine, others, signal);
    } catch (error) {
      // An interrupted trial proves nothing. A plan only commits after a trial on the frozen machine.
      if (!signal.aborted) throw error;
    }
  }
}
