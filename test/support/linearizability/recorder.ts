/** Records a history. All clients run in one process, so the order of calls and returns is exact. */
import type { Operation } from "./history.ts";
import type { Call, Outcome } from "./register.ts";

export class Recorder {
  #clock = 0;
  readonly #history: Operation[] = [];

  get history(): readonly Operation[] {
    return this.#history;
  }

  /**
   * Makes a call and records it.
   * @param act Makes the call. It returns undefined if the request was certainly never sent, and nothing is recorded
   * then.
   */
  async record(
    client: string,
    key: string,
    call: Call,
    act: () => Promise<Outcome | undefined>,
  ): Promise<Outcome | undefined> {
    const called = this.#clock++;
    const outcome = await act();
    if (outcome === undefined) return undefined;
    const returned = outcome.type === "unknown" ? Infinity : this.#clock++;
    this.#history.push({ client, key, call, outcome, called, returned });
    return outcome;
  }
}
