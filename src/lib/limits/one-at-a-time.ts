/** Keeps a client from filling a shared queue, such as Raft's log, with work that is cheap to add and slow to do. */
import { NETWORK_FACTOR } from "./client.ts";
import { CHARGE_MS_MAX, type Lane } from "./scheduler.ts";

/** Quicker work costs about as much as an ordinary request. */
const SLOW_MS = 0.1;
/** The next work starts after this time even so, because a lost proposal ends only with its timeout. */
const WAIT_MS_MAX = 1000;

/** Resolves when a client's next slow work may start. */
const latest = new WeakMap<object, Promise<void>>();
/** The same for the latest works of each network, oldest first. A network may run `NETWORK_FACTOR` of them at once. */
const latestInNetwork = new WeakMap<object, Promise<void>[]>();

/**
 * Starts slow work after the client's earlier slow work has ended, and charges it in advance. Quick work starts at once.
 * @param ms The estimated time for the work.
 */
export function oneAtATime<T>(lane: Lane, ms: number, start: (hasWaited: boolean) => Promise<T>): Promise<T> {
  return ms < SLOW_MS ? start(false) : afterEarlierWork(lane, ms, start);
}

interface Request {
  readonly lane: Lane;
  readonly signal?: AbortSignal;
}

/**
 * Like `oneAtATime`, for rare work without an estimate, such as a member change. It is charged for as long as it takes.
 * @throws the reason of `signal`, if that aborts before the start.
 */
export function rareWork<T>({ lane, signal }: Request, start: () => Promise<T>): Promise<T> {
  return afterEarlierWork(lane, 0, async () => {
    signal?.throwIfAborted();
    const startedAt = performance.now();
    try {
      return await start();
    } finally {
      lane.charge(Math.min(performance.now() - startedAt, CHARGE_MS_MAX));
    }
  });
}

async function afterEarlierWork<T>(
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
