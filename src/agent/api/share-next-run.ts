/** Lets any number of callers share work that runs at a limited rate. */
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Wraps `run`, so that each caller gets the result of a run that began after its call. A cache would be quicker, but it
 * could tell a script that has just stopped one machine that it is safe to stop another.
 * @param intervalMs The minimum time between the starts of two runs. Runs never overlap.
 */
export function shareNextRun<T>(run: () => Promise<T>, intervalMs: number): () => Promise<T> {
  let next: Promise<T> | undefined;
  let turn: Promise<unknown> = Promise.resolve();
  const start = (): Promise<T> => {
    next = undefined;
    const result = run();
    turn = Promise.allSettled([result, sleep(intervalMs, undefined, { ref: false })]);
    return result;
  };
  return () => {
    next ??= turn.then(start);
    return next;
  };
}
