import { setTimeout as delay } from "node:timers/promises";

/**
 * Starts `work` on a fixed schedule, and waits for all of it. A client that waited for each response would record a
 * long stall as one slow request.
 * @param work Gets the time at which it was due, on the clock of `performance.now`.
 */
export async function runAtRate(
  perSecond: number,
  seconds: number,
  work: (dueAt: number, count: number) => Promise<unknown>,
): Promise<void> {
  const start = performance.now();
  const started: Promise<unknown>[] = [];
  for (let count = 0; count < perSecond * seconds; count++) {
    const dueAt = start + (count * 1000) / perSecond;
    const early = dueAt - performance.now();
    if (early > 0) await delay(early);
    const running = work(Math.min(dueAt, performance.now()), count);
    running.catch(() => undefined);
    started.push(running);
  }
  await Promise.all(started);
}
