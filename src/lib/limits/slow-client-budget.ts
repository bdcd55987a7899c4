/**
 * One memory budget, across all protocols, for the bytes that are waiting on clients: responses that a client has not
 * read, and requests that it has not finished sending. We call these bytes a connection's debt. When the total is too
 * high, the network with the largest debt loses its connections first, so that a client cannot lock others out by using
 * up the budget.
 */
import type { Socket } from "node:net";
import type { Logger } from "../log/logger.ts";
import { createThrottledLog } from "../log/throttled-log.ts";
import { type Client, type ClientLevel, identifyClient } from "./client.ts";
import { ResponseRoom, SMALL_BYTES } from "./response-room.ts";
import { getTransferredBytes } from "./transferred-bytes.ts";

export interface BudgetLimits {
  /** Above this total, stalled connections are closed. */
  readonly softBytes: number;
  /**
   * Above this total, connections are closed at once, whether they are stalled or not. Half of it is the size of the
   * `ResponseRoom`.
   */
  readonly hardBytes: number;
}

const MEBIBYTE = 1024 * 1024;
/** Limits for the discovery service, whose responses are small. */
export const DISCOVERY_LIMITS: BudgetLimits = { softBytes: 16 * MEBIBYTE, hardBytes: 96 * MEBIBYTE };
/** Limits for nodes and proxies. */
export const KEYSPACE_LIMITS: BudgetLimits = { softBytes: 36 * MEBIBYTE, hardBytes: 192 * MEBIBYTE };

const SWEEP_MS = 250;
/**
 * Each sweep measures only about this many of the connections with a small debt, in rotation, because measuring 10,000
 * would take 50 ms.
 */
const SWEPT_SMALL_MAX = 1000;
/**
 * A connection in debt is stalled when it transfers less than `PROGRESS_BYTES` in this many sweeps. Sweeps are counted
 * instead of time, because a blocked event loop is not the client's fault.
 */
const STALLED_SWEEPS = 12;
const PROGRESS_BYTES = 65_536;
/**
 * While a client that holds less memory is waiting for room, a connection must transfer this share of its debt to count
 * as making progress. Otherwise it could keep the room full by reading at a trickle.
 */
const CONTENDED_PROGRESS_SHARE = 0.25;
/**
 * A slow reader looks stalled, because the operating system accepts its bytes in bursts of several megabytes. Stalled
 * connections are therefore only closed after this many sweeps (five minutes), unless their own debts add up to more
 * than the soft limit.
 */
const PATIENT_SWEEPS = 1200;
/** Replaces `PATIENT_SWEEPS` while another connection is waiting for room. It is ten seconds. */
const CONTENDED_SWEEPS = 40;
/**
 * When the debts of stalled connections are added up, each counts as at most this share of the soft limit, so that a
 * few large downloads fit.
 */
const STALLED_SHARE_MAX = 0.25;
/**
 * Connections are closed until the total is down to this share of the limit, so that the very next byte does not
 * trigger another round.
 */
const LOW_WATER = 0.75;

const accounts = new WeakMap<object, BudgetAccount>();

/**
 * Returns a connection's account, or undefined if the connection does not belong to a budget, as is the case between
 * members.
 */
export function getBudgetAccount(socket: object): BudgetAccount | undefined {
  return accounts.get(socket);
}

export class SlowClientBudget {
  readonly room: ResponseRoom;
  readonly #limits: BudgetLimits;
  readonly #warn: ReturnType<typeof createThrottledLog>;
  readonly #accounts = new Set<BudgetAccount>();
  #bytes = 0;
  #sweeps = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(limits: BudgetLimits, logger: Logger) {
    this.#limits = limits;
    this.room = new ResponseRoom(limits.hardBytes / 2);
    this.#warn = createThrottledLog((msg, fields) => logger.warn(msg, fields));
  }

  /** The total debt, as last measured. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Opens the account of a connection. It closes with the socket. */
  open(socket: Socket): BudgetAccount {
    const account = new BudgetAccount(this, socket);
    accounts.set(socket, account);
    this.#accounts.add(account);
    this.#timer ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
    if (socket.destroyed) this.#close(account);
    else socket.once("close", () => this.#close(account));
    // Measure on "drain", because other responses may be waiting for the room that this connection has just freed.
    socket.on("drain", () => account.measure());
    return account;
  }

  /** Records a change in the debt of an account. Only meters call this. */
  record(account: BudgetAccount, change: number, takesRoom: boolean): void {
    if (!this.#accounts.has(account)) return;
    if (takesRoom) this.room.record(account, change);
    account.bytes += change;
    this.#bytes += change;
  }

  /** Applies the hard limit. */
  enforce(): void {
    const { hardBytes } = this.#limits;
    if (this.#bytes <= hardBytes) return;
    // Some of the recorded bytes may have left since they were measured.
    for (const account of this.#accounts) account.measure();
    this.#dropLargest([...this.#accounts], hardBytes);
  }

  #getStalledWeight(debtBytes: number): number {
    return Math.min(debtBytes, this.#limits.softBytes * STALLED_SHARE_MAX);
  }

  #sweep(): void {
    const { softBytes } = this.#limits;
    const stalled: BudgetAccount[] = [];
    const overdue: BudgetAccount[] = [];
    const isCrowdingOut = this.room.createContentionCheck();
    const stride = Math.ceil(this.#accounts.size / SWEPT_SMALL_MAX);
    let position = this.#sweeps++;
    for (const account of this.#accounts) {
      const isDue = position++ % stride === 0;
      if (isDue || account.bytes >= SMALL_BYTES) account.measure();
      const isContended = account.bytes >= SMALL_BYTES && isCrowdingOut(account);
      const sweeps = account.countIdleSweep(isContended ? CONTENDED_PROGRESS_SHARE : 0);
      if (sweeps < STALLED_SWEEPS) continue;
      stalled.push(account);
      if (sweeps >= (this.room.hasOtherWaiters(account) ? CONTENDED_SWEEPS : PATIENT_SWEEPS))
        overdue.push(account);
    }
    const stalledBytes = stalled.reduce((sum, { bytes }) => sum + this.#getStalledWeight(bytes), 0);
    if (this.#bytes > softBytes) this.#dropLargest(stalledBytes > softBytes ? stalled : overdue, softBytes);
    this.enforce();
  }

  #dropLargest(candidates: readonly BudgetAccount[], limitBytes: number): void {
    for (const account of sortLargestFirst(candidates)) {
      if (this.#bytes <= limitBytes * LOW_WATER) return;
      this.#warn("closed the connection of a slow client to free memory", {
        "remote-addr": account.socket.remoteAddress,
        "waiting-bytes": account.bytes,
        "budget-bytes": limitBytes,
      });
      this.#close(account);
      account.socket.destroy();
    }
  }

  #close(account: BudgetAccount): void {
    account.clear();
    this.#accounts.delete(account);
    if (this.#accounts.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

/**
 * Sorts connections into the order in which to close them. The next one is always the largest connection of the largest
 * address of the largest remaining network.
 */
function sortLargestFirst(candidates: readonly BudgetAccount[]): BudgetAccount[] {
  const bySize = candidates.filter(({ bytes }) => bytes > 0).toSorted((a, b) => a.bytes - b.bytes);
  return sortByRunningDebt(sortByRunningDebt(bySize, "address"), "network").toReversed();
}

/** Sorts connections by their own debt plus that of the earlier connections of the same address or network. */
function sortByRunningDebt(ordered: readonly BudgetAccount[], level: ClientLevel): BudgetAccount[] {
  const debts = new Map<string, number>();
  return ordered
    .map((account) => {
      const name = account.client[level];
      const debt = (debts.get(name) ?? 0) + account.bytes;
      debts.set(name, debt);
      return { account, debt };
    })
    .toSorted((a, b) => a.debt - b.debt)
    .map(({ account }) => account);
}

/** Measures one part of a connection's debt. The budget's periodic sweep reads it. */
export interface Meter {
  /**
   * Measures now instead of at the next sweep, which may make the budget close any connection. Call this where the debt
   * can grow quickly.
   */
  update(): void;
  /** Stops measuring. This is only needed for a part that ends before its connection does. */
  close(): void;
}

/** The debt of one connection. */
export class BudgetAccount {
  readonly budget: SlowClientBudget;
  readonly socket: Socket;
  bytes = 0;
  heldBytes = 0;
  /** Each meter's function and its last reading. */
  readonly #readings = new Map<() => number, { bytes: number; readonly takesRoom: boolean }>();
  #transferredBytes = 0;
  #idleSweeps = 0;
  #client: Client | undefined;

  constructor(budget: SlowClientBudget, socket: Socket) {
    this.budget = budget;
    this.socket = socket;
  }

  get client(): Client {
    this.#client ??= identifyClient(this.socket.remoteAddress ?? "");
    return this.#client;
  }

  /**
   * Adds a meter for one part of the connection's debt.
   * @param read Returns the bytes that are waiting now.
   * @param takesRoom Whether the bytes also count against the `ResponseRoom`. Pass false for unfinished requests that
   * are queued behind earlier ones, because the earlier ones need that room to finish.
   */
  addMeter(read: () => number, takesRoom = true): Meter {
    this.#readings.set(read, { bytes: 0, takesRoom });
    return {
      update: () => {
        this.#set(read, read());
        this.budget.enforce();
      },
      close: () => {
        this.#set(read, 0);
        this.#readings.delete(read);
      },
    };
  }

  measure(): void {
    for (const read of this.#readings.keys()) this.#set(read, read());
  }

  clear(): void {
    for (const read of this.#readings.keys()) this.#set(read, 0);
  }

  /**
   * Records one sweep, and returns how many sweeps in a row have found the connection in debt and without progress.
   * @param debtShare The share of its debt that the connection must transfer to count as making progress.
   */
  countIdleSweep(debtShare: number): number {
    if (this.bytes >= SMALL_BYTES) {
      const transferred = getTransferredBytes(this.socket);
      const progressBytes = Math.max(PROGRESS_BYTES, this.bytes * debtShare);
      if (transferred - this.#transferredBytes < progressBytes) return ++this.#idleSweeps;
      this.#transferredBytes = transferred;
    }
    this.#idleSweeps = 0;
    return 0;
  }

  #set(read: () => number, bytes: number): void {
    const last = this.#readings.get(read);
    if (last === undefined || last.bytes === bytes) return;
    this.budget.record(this, bytes - last.bytes, last.takesRoom);
    last.bytes = bytes;
  }
}
