/**
 * Shares a thread's event loop between clients. Their work gets a short budget in each turn of the loop, so everything
 * outside the lanes, such as Raft's messages and ticks, comes first. See docs/internals/fairness.md.
 */
import { performance } from "node:perf_hooks";
import { setImmediate } from "node:timers";
import { FairQueue, FairUser } from "./fair-queue.ts";
import { clientKey } from "./per-client-limit.ts";

/** The time for all lanes in one turn of the event loop. */
const TURN_MS = 1;
/** A longer measurement probably includes a pause of the whole process, which is not the client's fault. */
const CHARGE_MS_MAX = 100;
/** Clients without waiting work are forgotten when there are more than this. */
const CLIENTS_MAX = 10_000;

type Work = () => void;

class Client extends FairUser {
  readonly lanes = new FairQueue<Lane>();
}

const clients = new Map<string, Client>();
const waiting = new FairQueue<Client>();
/** The lane that pays for the time since `startedAt`. */
let running: Lane | undefined;
let startedAt = 0;
let turnUsedMs = 0;
let isTurnScheduled = false;
let isServing = false;

/** One connection's queue of work. Work must catch its own exceptions, because it may run later. */
export class Lane extends FairUser {
  readonly #key: string;
  /** New work and the further slices of long work take turns, so that neither waits for the end of the other. */
  readonly #queues: [Work[], Work[]] = [[], []];
  #isSliceNext = false;

  /** @param address The client's IP address. */
  constructor(address: string) {
    super();
    this.#key = clientKey(address);
  }

  /** Runs `work` now if it is this lane's turn, and otherwise later. Either way, the lane's work starts in order. */
  run(work: Work): void {
    if (this.#enter()) work();
    else this.later(work);
  }

  /** Like `run`, but never runs `work` before returning. */
  later(work: Work): void {
    this.#enqueue(this.#queues[0], work);
  }

  /**
   * Runs a generator to its end, and lets other work run between its steps. A step should take well under 1 ms.
   * @returns The result itself if it is this lane's turn and one slice is enough. An exception is thrown or rejected alike.
   */
  inSlices<T>(steps: Generator<void, T>): T | Promise<T> {
    const hasStarted = running === this || this.#enter();
    const first = hasStarted ? slice(steps) : undefined;
    if (first?.done === true) return first.value;
    return new Promise((resolve, reject) => {
      const resume = (): void => {
        try {
          const step = slice(steps);
          if (step.done === true) resolve(step.value);
          else this.#enqueue(this.#queues[1], resume);
        } catch (error) {
          reject(error);
        }
      };
      this.#enqueue(this.#queues[hasStarted ? 1 : 0], resume);
    });
  }

  /** Books time that was spent for this lane's client outside the lane. */
  charge(ms: number): void {
    const client = this.#client;
    client.lanes.charge(this, ms);
    waiting.charge(client, ms);
  }

  /** Removes the next work from the queue. Only the scheduler calls this. */
  take(): Work | undefined {
    const [fresh, slices] = this.#queues;
    const isSlice = fresh.length === 0 || (this.#isSliceNext && slices.length > 0);
    this.#isSliceNext = !isSlice;
    const work = (isSlice ? slices : fresh).shift();
    if (fresh.length + slices.length === 0) {
      const client = this.#client;
      client.lanes.remove(this);
      if (client.lanes.size === 0) waiting.remove(client);
    }
    return work;
  }

  get #client(): Client {
    let client = clients.get(this.#key);
    if (client === undefined) {
      if (clients.size >= CLIENTS_MAX + 2 * waiting.size)
        for (const [key, { lanes }] of clients) if (lanes.size === 0) clients.delete(key);
      client = new Client();
      clients.set(this.#key, client);
    }
    return client;
  }

  #enter(): boolean {
    if (this.#queues[0].length > 0) return false;
    const now = performance.now();
    if (running === this) return hasTime(now);
    // After a gap, the event loop has had time for other things.
    if (running === undefined && !isTurnScheduled && now - startedAt > TURN_MS) turnUsedMs = 0;
    if (waiting.size > 0 || !hasTime(now)) return false;
    start(this, now);
    return true;
  }

  #enqueue(queue: Work[], work: Work): void {
    queue.push(work);
    const client = this.#client;
    client.lanes.add(this);
    waiting.add(client);
    if (isTurnScheduled) return;
    isTurnScheduled = true;
    setImmediate(turn);
  }
}

/** The lane of the process's own long work, such as compaction. */
export const ownLane: Lane = new Lane("own");

/** A socket, or a request on one. */
type LaneOwner = { readonly remoteAddress?: string | undefined } | { readonly socket: LaneOwner };

const lanes = new WeakMap<object, Lane>();

/** Returns the lane of a socket or a request. */
export function laneOf(owner: LaneOwner): Lane {
  let lane = lanes.get(owner);
  if (lane !== undefined) return lane;
  if ("socket" in owner) return laneOf(owner.socket);
  lane = new Lane(owner.remoteAddress ?? "");
  lanes.set(owner, lane);
  return lane;
}

/** Makes `laneOf(owner)` return another lane than that of its socket. */
export function assignLane(owner: object, lane: Lane): void {
  lanes.set(owner, lane);
}

function hasTime(now: number): boolean {
  return turnUsedMs + (running === undefined ? 0 : now - startedAt) < TURN_MS;
}

function slice<T>(steps: Generator<void, T>): IteratorResult<void, T> {
  for (;;) {
    const step = steps.next();
    if (step.done === true || !hasTime(performance.now())) return step;
  }
}

/** Charges the running lane, and starts the clock for the next one. */
function start(lane: Lane | undefined, now: number): void {
  if (running === undefined) queueMicrotask(afterMicrotasks);
  else {
    turnUsedMs += now - startedAt;
    running.charge(Math.min(now - startedAt, CHARGE_MS_MAX));
  }
  running = lane;
  startedAt = now;
}

/** A tick that a microtask queues runs after all microtasks, so the lane pays for its promises' continuations. */
function afterMicrotasks(): void {
  process.nextTick(stop);
}

function stop(): void {
  start(undefined, performance.now());
  if (isServing) serve();
}

function turn(): void {
  turnUsedMs = 0;
  isServing = true;
  serve();
}

function serve(): void {
  const lane = waiting.next?.lanes.next;
  if (lane !== undefined && turnUsedMs < TURN_MS) {
    start(lane, performance.now());
    lane.take()?.();
    return;
  }
  isServing = false;
  isTurnScheduled = lane !== undefined;
  if (isTurnScheduled) setImmediate(turn);
  else turnUsedMs = 0;
}
