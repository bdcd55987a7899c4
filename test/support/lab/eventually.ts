/** Polling for conditions that have no event. */
import { AsyncLocalStorage } from "node:async_hooks";
import { setTimeout as pause } from "node:timers/promises";
import { inspect } from "node:util";
import { WAIT_TIMEOUT_MS } from "./program.ts";

/** The pause grows with each attempt, because frequent polling takes CPU time from the programs under test. */
const PAUSE_STEPS = 8;
const POLL_MS = 200;
/** The longest pause between attempts that each start a program, while waiting for something that takes seconds. */
export const SLOW_POLL_MS = 1600;
/** A timeout quotes this many of the last attempt's observations, each up to this length. */
const OBSERVATIONS_MAX = 10;
const OBSERVATION_LENGTH_MAX = 4000;

/** The values seen in the current attempt. Tests run concurrently, so a plain variable would mix up their waits. */
const observations = new AsyncLocalStorage<unknown[]>();

/**
 * Returns `value`, and records it for the error message in case the surrounding `eventually` times out. `Lab.run` and
 * `Shell.run` do this for the output of every command.
 */
export function observe<T>(value: T): T {
  const seen = observations.getStore();
  // A timer that an attempt has started can call this for the rest of the test.
  if (seen !== undefined && seen.push(value) > OBSERVATIONS_MAX) seen.shift();
  return value;
}

/**
 * Calls `poll` until it returns a value other than undefined. `poll` must only read, because repeating a change would
 * hide the failure of its first attempt.
 * @throws Error after `patienceMs`, which quotes what the last attempt has passed to `observe` or has thrown.
 */
export async function eventually<T>(
  what: string,
  poll: () => Promise<T | undefined>,
  pauseMaxMs = POLL_MS,
  patienceMs = WAIT_TIMEOUT_MS,
): Promise<T> {
  const deadline = Date.now() + patienceMs;
  for (let attempt = 1; ; attempt++) {
    const seen: unknown[] = [];
    let cause: unknown;
    try {
      const answer = await observations.run(seen, poll);
      if (answer !== undefined) return answer;
    } catch (error) {
      cause = error;
      seen.push(String(error));
    }
    if (Date.now() > deadline) {
      const heading = `timed out after ${patienceMs} ms (attempt ${attempt}) waiting until: ${what}`;
      throw new Error([heading, ...seen.map(formatObservation)].join("\n"), { cause });
    }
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
      if (!notYet.test(String(error))) throw error;
      if (Date.now() > deadline)
        throw new Error(`the change was still rejected after ${WAIT_TIMEOUT_MS} ms: ${String(error)}`, {
          cause: error,
        });
    }
    await pause(POLL_MS);
  }
}

function formatObservation(value: unknown): string {
  const text = typeof value === "string" ? value.trimEnd() : inspect(value, { depth: 4 });
  return `last seen: ${text.slice(0, OBSERVATION_LENGTH_MAX)}`;
}
