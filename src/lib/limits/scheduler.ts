/**
 * Shares a thread's event loop between clients. Their work gets a short budget in each turn of the loop, so everything
 * outside the lanes, such as Raft's messages and ticks, comes first. See docs/internals/fairness.md.
 */
import { performance as hooks } from "node:perf_hooks";
import { clearTimeout, setImmediate, setTimeout } from "node:timers";
import { FairQueue, FairUser } from "./fair-queue.ts";
import { clientKey } from "./per-client-limit.ts";
import { RightOfWay, Usage } from "./right-of-way.ts";

/** The time for all lanes in one turn of the event loop. */
const TURN_MS = 5;
/** The same for a heavy client beside a light one, which then waits less but makes batches smaller. */
const SHORT_TURN_MS = 0.25;
/** A heavy client skips at most this many turns in a row for new connections. */
const ACCEPT_TURNS_MAX = 32;
/** A longer measurement probably includes a pause of the whole process, which is not the client's fault. */
const CHARGE_MS_MAX = 100;
/** How often the busy time outside all lanes is divided between the clients that have run. */
const APPORTION_MS = 5;
/** A client's part is at most this multiple of its measured time, because the rest probably has another cause. */
const APPORTION_FACTOR_MAX = 5;
/** Work causes other work for a while, so its weight fades by this factor each time, down to the minimum. */
const FADING = { factor: 0.8, msMin: 0.01 };
/** Clients without waiting work are forgotten when there are more than this. */
const CLIENTS_MAX = 10_000;
/** A request is refused only if all three are exceeded, so neither brief bursts nor modest connections are. */
const BACKLOG_MAX = { clientMs: 2000, clientPieces: 1000, lanePieces: 8 };

type Work = () => void;

class Client extends FairUser {
  readonly lanes = new FairQueue<Lane>();
  readonly usage = new Usage(clock());
  /** The waiting pieces of work in all lanes, and a moving average of a piece's time. */
  pieces = 0;
  pieceMs = 0;
  sharedLane: Lane | undefined;
}

/** Totals for `/metrics`. */
export const schedulerStats = { waiting: 0, refused: 0, usedMs: 0 };

const time = { reading: 0, elapsedMs: 0 };
const clients = new Map<string, Client>();
const waiting = new FairQueue<Client>();
const rightOfWay = new RightOfWay();
/** The lane that pays for the time since `startedAt`. */
let running: Lane | undefined;
let startedAt = 0;
let turnMs = TURN_MS;
let turnUsedMs = 0;
let isTurnScheduled = false;
let isServing = false;
let hasAccepted = false;
/** The number of turns in a row that heavy clients have skipped. */
let acceptTurns = 0;
let restTimer: NodeJS.Timeout | undefined;
/** The recently measured time of each client. */
const recent = new Map<Client, number>();
let apportioned = { at: 0, busyMs: 0, usedMs: 0 };

/** One connection's queue of work. Work must catch its own exceptions, because it may run later. */
export class Lane extends FairUser {
  readonly #key: string;
  /** New work and the further slices of long work take turns, so that neither waits for the end of the other. */
  readonly #fresh: Work[] = [];
  readonly #slices: Work[] = [];
  #isSliceNext = false;

  /** @param address The client's IP address, or a name for work that has none. */
  constructor(address: string) {
    super();
    this.#key = clientKey(address);
  }

  /** Runs `work` now if it is this lane's turn, and otherwise later. Either way, the lane's work starts in order. */
  run(work: Work): void {
    if (this.#fresh.length === 0 && this.takeTurn()) work();
    else this.later(work);
  }

  /** Like `run`, but never runs `work` before returning. */
  later(work: Work): void {
    this.#enqueue(this.#fresh, work);
  }

  /** Waits for a turn of its own. The caller's work until its next I/O is charged to this lane. */
  nextTurn(): Promise<void> {
    return new Promise((resolve) => this.later(resolve));
  }

  /** Starts or continues this lane's turn, for loops over input. After false, the caller continues with `later`. */
  takeTurn(): boolean {
    const now = clock();
    if (running === this) return hasTime(now);
    // After a gap, the event loop has had time for other things.
    if (running === undefined && !isTurnScheduled && now - startedAt > turnMs) turnUsedMs = 0;
    if (waiting.size > 0 || !mayStart(this.client, now)) return false;
    start(this, now);
    return true;
  }

  /**
   * Runs a generator to its end, and lets other work run between its steps. A step should take well under 1 ms.
   * @returns The result itself if it is this lane's turn and one slice is enough. An exception is thrown or rejected alike.
   */
  inSlices<T>(steps: Generator<void, T>): T | Promise<T> {
    const hasStarted = this.takeTurn();
    const first = hasStarted ? slice(steps) : undefined;
    if (first?.done === true) return first.value;
    return new Promise((resolve, reject) => {
      const resume = (): void => {
        try {
          const step = slice(steps);
          if (step.done === true) resolve(step.value);
          else this.#enqueue(this.#slices, resume);
        } catch (error) {
          reject(error);
        }
      };
      this.#enqueue(hasStarted ? this.#slices : this.#fresh, resume);
    });
  }

  /** Books time that was spent for this lane's client outside the lane. */
  charge(ms: number): void {
    book(this, clock(), ms);
    if (running === this) turnUsedMs += ms;
  }

  /** Counts a refusal if a new request would wait too long. @returns The seconds until a retry, or 0 to serve it. */
  refusal(): number {
    if (this.pieces <= BACKLOG_MAX.lanePieces) return 0;
    const { pieces, pieceMs } = this.client;
    if (pieces <= BACKLOG_MAX.clientPieces || pieces * pieceMs <= BACKLOG_MAX.clientMs) return 0;
    schedulerStats.refused++;
    return Math.ceil((pieces * pieceMs) / 1000);
  }

  /** The amount of waiting work. */
  get pieces(): number {
    return this.#fresh.length + this.#slices.length;
  }

  /** The same object for all lanes of a client. */
  get client(): Client {
    return clientOf(this.#key);
  }

  /** Removes the next work from the queue. Only for the scheduler. */
  take(): Work | undefined {
    const isSlice = this.#fresh.length === 0 || (this.#isSliceNext && this.#slices.length > 0);
    this.#isSliceNext = !isSlice;
    const work = (isSlice ? this.#slices : this.#fresh).shift();
    const { client } = this;
    schedulerStats.waiting--;
    if (--client.pieces === 0) waiting.remove(client);
    if (this.pieces === 0) client.lanes.remove(this);
    return work;
  }

  #enqueue(queue: Work[], work: Work): void {
    const { client } = this;
    queue.push(work);
    schedulerStats.waiting++;
    client.pieces++;
    client.lanes.add(this);
    waiting.add(client);
    scheduleTurn();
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

/** Returns the one lane of a client whose connections are not visible, because it is behind a proxy. */
export function laneOfAddress(address: string): Lane {
  const client = clientOf(clientKey(address));
  client.sharedLane ??= new Lane(address);
  return client.sharedLane;
}

/** Never runs backwards, because the state here outlives any fake clock of code that shares the thread. */
function clock(): number {
  const reading = performance.now();
  time.elapsedMs += Math.abs(reading - time.reading);
  time.reading = reading;
  return time.elapsedMs;
}

function clientOf(key: string): Client {
  let client = clients.get(key);
  if (client !== undefined) return client;
  if (clients.size >= CLIENTS_MAX + 2 * waiting.size)
    for (const [other, { pieces }] of clients) if (pieces === 0) clients.delete(other);
  client = new Client();
  clients.set(key, client);
  return client;
}

/**
 * Call this for each new connection. Node accepts only one in each turn of the event loop, so a burst of connections
 * would wait for as many long turns. A heavy client therefore skips turns until the burst has been accepted.
 */
export function connectionAccepted(): void {
  hasAccepted = true;
  scheduleTurn();
}

function mayStart({ usage }: Client, now: number): boolean {
  // Skipping the first of several waiting clients would also delay the others.
  const isSkipped = acceptTurns > 0 && usage.isHeavy && waiting.size <= 1;
  return !isSkipped && hasTime(now) && rightOfWay.restMs(usage, now) === 0;
}

function hasTime(now: number): boolean {
  return turnUsedMs + (running === undefined ? 0 : now - startedAt) < turnMs;
}

function slice<T>(steps: Generator<void, T>): IteratorResult<void, T> {
  for (;;) {
    const step = steps.next();
    if (step.done === true || !hasTime(clock())) return step;
  }
}

function start(lane: Lane, now: number): void {
  if (running === undefined) afterContinuations();
  else stop(running, now);
  running = lane;
  startedAt = now;
  const { usage } = lane.client;
  if (lane !== ownLane) rightOfWay.began(usage, now);
  turnMs = rightOfWay.yields(usage, now) ? SHORT_TURN_MS : TURN_MS;
}

function stop(lane: Lane, now: number): void {
  const ms = Math.min(now - startedAt, CHARGE_MS_MAX);
  running = undefined;
  startedAt = now;
  turnUsedMs += ms;
  const { client } = lane;
  client.pieceMs += (ms - client.pieceMs) / 16;
  book(lane, now, ms);
  recent.set(client, (recent.get(client) ?? 0) + ms);
  if (now - apportioned.at >= APPORTION_MS) apportion(now);
}

function book(lane: Lane, now: number, ms: number): void {
  const { client } = lane;
  // All other lanes would get as much time first, so a garbage collection would stall one of 100 connections for a second.
  client.lanes.charge(lane, Math.min(ms, CHARGE_MS_MAX / (client.lanes.size + 1)));
  waiting.charge(client, ms);
  rightOfWay.used(client.usage, now, ms);
  schedulerStats.usedMs += ms;
}

/** Charges for the time that no lane has measured, such as Node's parsers, Raft and garbage collection. */
function apportion(now: number): void {
  const busyMs = hooks.eventLoopUtilization().active;
  const otherMs = busyMs - apportioned.busyMs - (schedulerStats.usedMs - apportioned.usedMs);
  // While heavy clients rest, a light one would otherwise pay for their writes.
  const heavy = [...recent].filter(([{ usage }]) => rightOfWay.yields(usage, now));
  const payers = heavy.length > 0 ? heavy : [...recent];
  const factor = Math.min(otherMs / payers.reduce((sum, [, ms]) => sum + ms, 0), APPORTION_FACTOR_MAX);
  for (const [client, measuredMs] of factor > 0 ? payers : []) {
    const ms = Math.min(measuredMs * factor, CHARGE_MS_MAX);
    waiting.charge(client, ms);
    rightOfWay.caused(client.usage, now, ms);
    schedulerStats.usedMs += ms;
  }
  for (const [client, ms] of recent)
    if (ms > FADING.msMin) recent.set(client, ms * FADING.factor);
    else recent.delete(client);
  apportioned = { at: now, busyMs, usedMs: schedulerStats.usedMs };
}

const RESOLVED = Promise.resolve();
const viaTick =
  (then: Work): Work =>
  () =>
    process.nextTick(then);
const viaMicrotask =
  (then: Work): Work =>
  () =>
    void RESOLVED.then(then);

/**
 * A tick that a microtask queues runs after all microtasks. Two such rounds let the running lane pay for the
 * continuations of its promises, and for the writes that these schedule.
 */
const afterContinuations = viaMicrotask(viaTick(viaMicrotask(viaTick(finish))));

function finish(): void {
  const now = clock();
  if (running !== undefined) stop(running, now);
  if (isServing) serve(now);
}

function scheduleTurn(): void {
  if (isTurnScheduled) return;
  isTurnScheduled = true;
  setImmediate(turn);
}

/** A timer may fire early. */
function endRest(until: number): void {
  time.elapsedMs = Math.max(clock(), until);
  scheduleTurn();
}

function turn(): void {
  clearTimeout(restTimer);
  acceptTurns = hasAccepted && acceptTurns < ACCEPT_TURNS_MAX ? acceptTurns + 1 : 0;
  hasAccepted = false;
  turnUsedMs = 0;
  isServing = true;
  serve(clock());
}

/** Starts the next piece of work, or ends the turn. */
function serve(now: number): void {
  const client = waiting.next;
  const lane = client?.lanes.next;
  if (client !== undefined && lane !== undefined && mayStart(client, now)) {
    start(lane, now);
    lane.take()?.();
    return;
  }
  isServing = false;
  isTurnScheduled = false;
  const restMs = client === undefined ? 0 : rightOfWay.restMs(client.usage, now);
  if (lane === undefined) turnUsedMs = 0;
  if (restMs > 0) restTimer = setTimeout(endRest, restMs, now + restMs);
  else if (lane !== undefined || acceptTurns > 0) scheduleTurn();
}
