/** Keeps a client from filling a shared queue, such as Raft's log, with work that is cheap to add and slow to do. */
import type { Lane } from "./scheduler.ts";

/** Quicker work costs about as much as an ordinary request. */
const SLOW_MS = 0.1;

/** Settles when a client's latest slow work has. */
const latest = new WeakMap<object, Promise<void>>();
const ignore = (): void => undefined;

/**
 * Starts slow work after the client's earlier slow work has ended, and charges it in advance. Quick work starts at once.
 * @param ms The estimated time for the work.
 */
export function oneAtATime<T>(lane: Lane, ms: number, start: (hasWaited: boolean) => Promise<T>): Promise<T> {
  if (ms < SLOW_MS) return start(false);
  const result = (latest.get(lane.client) ?? Promise.resolve()).then(async () => {
    await lane.nextTurn();
    lane.charge(ms);
    return start(true);
  });
  latest.set(lane.client, result.then(ignore, ignore));
  return result;
}
