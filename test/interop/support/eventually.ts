/** Polling for conditions that have no event. */
import { setTimeout as pause } from "node:timers/promises";
import { PATIENCE_MS } from "./program.ts";

/** The pause grows with each attempt, because frequent polling takes CPU time from the programs under test. */
const PAUSE_STEP_MS = 25;
const PAUSE_MAX_MS = 200;

/**
 * Calls `ask` until it returns a value other than undefined.
 * @throws Error after PATIENCE_MS, with the last attempt's exception as its cause.
 */
export async function eventually<T>(what: string, ask: () => Promise<T | undefined>): Promise<T> {
  const deadline = Date.now() + PATIENCE_MS;
  for (let attempt = 1; ; attempt++) {
    let cause: unknown;
    try {
      const answer = await ask();
      if (answer !== undefined) return answer;
    } catch (error) {
      cause = error;
    }
    if (Date.now() > deadline) throw new Error(`not within ${PATIENCE_MS} ms: ${what}`, { cause });
    await pause(Math.min(attempt * PAUSE_STEP_MS, PAUSE_MAX_MS));
  }
}
