/** Polling for conditions that have no event. */
import { setTimeout as pause } from "node:timers/promises";
import { WAIT_TIMEOUT_MS } from "./program.ts";

/** The pause grows with each attempt, because frequent polling takes CPU time from the programs under test. */
const PAUSE_STEPS = 8;
const POLL_MS = 200;
/** The longest pause between attempts that each start a program, while waiting for something that takes seconds. */
export const SLOW_POLL_MS = 1600;

/**
 * Calls `poll` until it returns a value other than undefined. `poll` must only read, because repeating a change would
 * hide the failure of its first attempt.
 * @throws Error after `patienceMs`, with the last attempt's exception as its cause.
 */
export async function eventually<T>(
  what: string,
  poll: () => Promise<T | undefined>,
  pauseMaxMs = POLL_MS,
  patienceMs = WAIT_TIMEOUT_MS,
): Promise<T> {
  const deadline = Date.now() + patienceMs;
  for (let attempt = 1; ; attempt++) {
    let cause: unknown;
    try {
      const answer = await poll();
      if (answer !== undefined) return answer;
    } catch (error) {
      cause = error;
    }
    if (Date.now() > deadline) throw new Error(`not within ${patienceMs} ms: ${what}`, { cause });
    await pause(Math.min(attempt / PAUSE_STEPS, 1) * pauseMaxMs);
  }
}

/**
 * Retries a change until the server accepts it. Use this when the server must first reach a state that it does not
 * show, such as "the learner is in sync".
 * @param notYet Matches the rejection for that case, which proves that nothing has changed. Any other error is thrown
 * at once.
 */
export async function retryUntilAccepted<T>(notYet: RegExp, change: () => Promise<T>): Promise<T> {
  const deadline = Date.now() + WAIT_TIMEOUT_MS;
  for (;;) {
    try {
      return await change();
    } catch (error) {
      if (!notYet.test(String(error)) || Date.now() > deadline) throw error;
    }
    await pause(POLL_MS);
  }
}
