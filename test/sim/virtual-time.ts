/** An event loop for asynchronous code. Each event runs with all its promise callbacks before the next one. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { Violation } from "./violation.ts";

/** Work that takes longer than this counts as stuck. */
const STUCK_AFTER_MS = 120_000;

export class VirtualTime {
  now = 0;
  readonly #events: { readonly at: number; run: (() => void) | undefined }[] = [];
  readonly #settle: () => Promise<void>;

  /** @param settle Resolves once the callbacks that an event has caused have run. */
  constructor(settle: () => Promise<void> = nextTurn) {
    this.#settle = settle;
  }

  /** Schedules a call, and returns a function that cancels it. */
  after(ms: number, run: () => void): () => void {
    const event: { readonly at: number; run: (() => void) | undefined } = { at: this.now + ms, run };
    this.#events.splice(this.#events.findLastIndex(({ at }) => at <= event.at) + 1, 0, event);
    return () => {
      event.run = undefined;
    };
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.after(ms, resolve));
  }

  /** Runs events until `work` settles. */
  async run<T>(work: Promise<T>, timeoutMs = STUCK_AFTER_MS): Promise<T> {
    const deadline = this.now + timeoutMs;
    const state = { isSettled: false };
    void Promise.allSettled([work]).then(() => (state.isSettled = true));
    await nextTurn();
    while (!state.isSettled) {
      const event = this.#events.shift();
      if (event === undefined || event.at > deadline)
        throw new Violation("progress", `a request still waits after ${timeoutMs} ms`);
      if (event.run === undefined) continue;
      this.now = event.at;
      event.run();
      await this.#settle();
    }
    return work;
  }

  pass(ms: number): Promise<void> {
    return this.run(this.sleep(ms), ms);
  }
}
