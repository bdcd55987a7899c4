/** Polling for conditions that have no event. */
import { setTimeout as pause } from "node:timers/promises";
import { PATIENCE_MS } from "./program.ts";

/** The pause grows with each attempt, because frequent polling takes CPU time from the programs under test. */
const PAUSE_STEPS = 8;
const POLL_MS = 200;
/** The longest pause for attempts that start a program and wait for something that takes seconds. */
export const SLOW_POLL_MS = 1600;

/**
 * Calls `ask` until it returns a value other than undefined.
 * @throws Error after PATIENCE_MS, with the last attempt's exception as its cause.
 */
export async function eventually<T>(
  what: string,
  ask: () => Promise<T | undefined>,
  pauseMaxMs = POLL_MS,
): Promise<T> {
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
    await pause(Math.min(attempt / PAUSE_STEPS, 1) * pauseMaxMs);
  }
}

/**
 * Retries `act` until it has taken effect.
 * @param isDone The error which shows that an earlier attempt succeeded and its response was lost.
 */
export async function doneOnce(what: string, isDone: RegExp, act: () => Promise<unknown>): Promise<void> {
  await eventually(what, async () => {
    try {
      await act();
    } catch (error) {
      if (!isDone.test(String(error))) throw error;
    }
    return true;
  });
}
