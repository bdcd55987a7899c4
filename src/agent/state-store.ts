/** The only writer of an agent's durable state. Its changes are synchronous, so two of them never interleave. */
import { isExpectedError } from "#lib/errors.ts";
import type { Machine } from "./machine.ts";
import type { AgentState } from "./rules/agent-state.ts";

type Change = (state: AgentState) => AgentState;

export class StateStore {
  /** Called after each change. */
  onChange: () => void = () => undefined;
  readonly #machine: Pick<Machine, "disk" | "logger">;
  #current: AgentState;
  /** The JSON that is on the disk. It is undefined after a write that failed, whose effect is unknown. */
  #stored: string | undefined;

  /** @throws the errors of `Disk.readState`. */
  constructor(machine: Pick<Machine, "disk" | "logger">) {
    this.#machine = machine;
    this.#current = machine.disk.readState();
    this.#stored = JSON.stringify(this.#current);
  }

  get current(): AgentState {
    return this.#current;
  }

  /**
   * Applies a change only if it can be stored durably. Use this for promises to other machines, such as a freeze.
   * @throws the errors of `change` or of the disk.
   */
  update(change: Change): void {
    const next = change(this.#current);
    if (this.#write(next)) this.#publish(next);
  }

  /**
   * Applies a change even if it cannot be stored, for example on a full disk. The change then stays in memory, and a
   * later call stores it. Use this for facts that the machine has learnt.
   */
  remember(change: Change): void {
    const next = change(this.#current);
    const hasFailed = this.#stored === undefined;
    try {
      if (!this.#write(next)) return;
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      if (!hasFailed)
        this.#machine.logger.warn("cannot store the agent's state; quorate keeps trying", { error });
    }
    this.#publish(next);
  }

  /** Writes the state if it differs from what is on the disk, and returns whether it did. */
  #write(next: AgentState): boolean {
    if (next === this.#current && this.#stored !== undefined) return false;
    const text = JSON.stringify(next);
    if (text === this.#stored) return false;
    this.#stored = undefined;
    this.#machine.disk.writeState(next);
    this.#stored = text;
    return true;
  }

  #publish(next: AgentState): void {
    this.#current = next;
    this.onChange();
  }
}
