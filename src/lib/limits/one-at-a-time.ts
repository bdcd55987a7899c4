/** Keeps a client from filling a shared queue, such as Raft's log, with work that is cheap to add and slow to do. */
import { NETWORK_FACTOR } from "./client.ts";
import { CHARGE_MS_MAX, type Lane } from "./scheduler.ts";

/** Work that takes less than this costs about as much as an ordinary request, and is not queued. */
const SLOW_MS = 0.1;
/**
 * After this time, the client's next work starts even if the earlier work has not ended, because a lost proposal only
 * ends when it times out.
 */
const WAIT_MS_MAX = 1000;

/** For each address, a promise that resolves when its next slow work may start. */
const latest = new WeakMap<object, Promise<void>>();
/**
 * For each network, the promises of its most recent slow work, oldest first. A network may run `NETWORK_FACTOR` pieces
 * of slow work at once.
 */
const latestInNetwork = new WeakMap<object, Promise<void>[]>();

/**
 * Starts slow work after the client's earlier slow work has ended, and charges it in advance. Quick work starts at once.
 * @param ms The estimated time for the work.
 */
export function runOneAtATime<T>(
  lane: Lane,
  ms: number,
  start: (hasWaited: boolean) => Promise<T>,
): Promise<T> {
  return ms < SLOW_MS ? start(false) : runAfterEarlierWork(lane, ms, start);
}

interface Request {
  readonly lane: Lane;
  readonly signal?: AbortSignal;
}

/**
 * Like `runOneAtATime`, but for rare work that has no estimate, such as a member change. The client is charged
 * afterwards, for the time that the work took.
 * @throws the reason of `signal`, if it is aborted before the work starts.
 */
export function runRareWork<T>({ lane, signal }: Request, start: () => Promise<T>): Promise<T> {
  return runAfterEarlierWork(lane, 0, async () => {
    signal?.throwIfAborted();
    const startedAt = performance.now();
    try {
      return await start();
    } finally {
      lane.charge(Math.min(performance.now() - startedAt, CHARGE_MS_MAX));
    }
  });
}

async function runAfterEarlierWork<T>(
  lane: Lane,
  ms: number,
  start: (hasWaited: true) => Promise<T>,
): Promise<T> {
  const earlier = latest.get(lane.client);
  const { promise, resolve } = Promise.withResolvers<void>();
  latest.set(lane.client, promise);
  await earlier;
  const neighbours = latestInNetwork.get(lane.client.network) ?? [];
  latestInNetwork.set(lane.client.network, neighbours);
  neighbours.push(promise);
  if (neighbours.length > NETWORK_FACTOR) await neighbours.shift();
  await lane.nextTurn();
  lane.charge(ms);
  const timer = setTimeout(resolve, WAIT_MS_MAX).unref();
  try {
    return await start(true);
  } finally {
    clearTimeout(timer);
    resolve();
  }
}
