/**
 * One memory budget, across all protocols, for what clients make a server keep. Each connection has an account, which is
 * charged its debt: the responses that its client has not read, and the requests that it has not finished sending. The
 * service also charges for the connection itself. When the budget is full, the heaviest network gives way, so that a
 * client cannot lock others out by using up the budget.
 */
import type { Socket } from "node:net";
import type { Logger } from "pino";
import { must } from "../assert.ts";
import { unmapIpv4 } from "../host-port.ts";
import { createThrottledLog } from "../log/throttled-log.ts";
import { type Client, identifyClient } from "./client.ts";
import { FairPool } from "./fair-pool.ts";
import { ResponseRoom, SMALL_BYTES } from "./response-room.ts";

/** A connection's fixed charges, which are added to its debt, in bytes. */
export interface ConnectionSizes {
  /** A connection with one open request. */
  readonly connection: number;
  readonly tls: number;
  /** Each further HTTP/2 stream or pipelined request. */
  readonly stream: number;
}

export interface BudgetLimits {
  /** Above this total of debts, stalled connections are closed. */
  readonly softBytes: number;
  /** Above this total of charges, clients give way at once, whether they are stalled or not. */
  readonly hardBytes: number;
  /** The size of the `ResponseRoom`. Default: half of `hardBytes`. */
  readonly roomBytes?: number;
  /** Without them, only debts are charged. */
  readonly sizes?: ConnectionSizes;
}

const MEBIBYTE = 1024 * 1024;
/** Limits for members. */
export const KEYSPACE_LIMITS: BudgetLimits = { softBytes: 36 * MEBIBYTE, hardBytes: 192 * MEBIBYTE };
/** A proxy streams, so it only holds a few buffers for each connection that is backed up. */
export const PROXY_LIMITS: BudgetLimits = { ...KEYSPACE_LIMITS, hardBytes: 96 * MEBIBYTE };
/** A paused stream goes on reading until it holds about this much, and no event says when it does. */
export const READ_AHEAD_BYTES = 128 * 1024;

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
/** A round that is back within the limit ends after this many evictions, because thousands would block the event loop. */
const ROUND_EVICTIONS = 64;
/**
 * etcd exits if its registration or the poll for its own key is cut off, whereas it repeats a long poll or a watch. A
 * round therefore passes over connections whose latest request is younger than etcd's timeout.
 */
const YOUNG_MS = 5000;
/**
 * A round passes over at most this many young connections, and this share of all. That is enough for a few
 * bootstraps, but too little to shelter an attacker who keeps all its connections young.
 */
const SPARED_MAX = 32;
const SPARED_SHARE_MAX = 0.125;

/** The buffers and tables that TLS and HTTP/2 fill from a connection's input grow to about this size, and never shrink. */
const INPUT_BYTES_MAX = 96 * 1024;

/** A request with a long URL or large headers counts as this many streams, because Node and hono keep several copies. */
const LARGE_HEAD_STREAMS = 3;

const accounts = new WeakMap<object, BudgetAccount>();

/**
 * Returns a connection's account, or undefined if the connection does not belong to a budget, as is the case between
 * members.
 */
export function getBudgetAccount(socket: object): BudgetAccount | undefined {
  return accounts.get(socket);
}

export class MemoryBudget {
  readonly room: ResponseRoom;
  readonly sizes: BudgetLimits["sizes"];
  /** Called with the client's address for each connection that is closed. The default logs a warning. */
  onEvicted: (ip: string, bytes: number, limitBytes: number) => void;
  readonly #limits: BudgetLimits;
  readonly #charges = new FairPool<BudgetAccount>();
  readonly #accounts = new Set<BudgetAccount>();
  /** The accounts whose debt is not small. */
  readonly #debtors = new Set<BudgetAccount>();
  #debtBytes = 0;
  #sweeps = 0;
  #timer: NodeJS.Timeout | undefined;
  #isEnforcementDue = false;
  #isEvicting = false;

  constructor(limits: BudgetLimits, logger: Logger) {
    const warn = createThrottledLog((fields, msg) => logger.warn(fields, msg));
    this.#limits = limits;
    this.sizes = limits.sizes;
    this.room = new ResponseRoom(limits.roomBytes ?? limits.hardBytes / 2);
    this.onEvicted = (ip, bytes, limitBytes) =>
      warn(
        { "remote-addr": ip, "waiting-bytes": bytes, "budget-bytes": limitBytes },
        "closed the connection of a slow client to free memory",
      );
  }

  /** The total of all charges, with the debts as last measured. */
  get bytes(): number {
    return this.#charges.weight;
  }

  get accounts(): ReadonlySet<BudgetAccount> {
    return this.#accounts;
  }

  /** Opens the account of a connection. It closes with the socket. */
  open(socket: Socket): BudgetAccount {
    const account = new BudgetAccount(this, socket);
    this.#accounts.add(account);
    this.#timer ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
    this.update(account);
    if (socket.destroyed) this.close(account);
    else socket.once("close", () => this.close(account));
    return account;
  }

  /** Records a change in the debt of an account. Only meters call this. */
  record(account: BudgetAccount, change: number, takesRoom: boolean): void {
    if (!this.#accounts.has(account)) return;
    if (takesRoom) this.room.record(account, change);
    account.bytes += change;
    this.#debtBytes += change;
    if (account.bytes >= SMALL_BYTES) this.#debtors.add(account);
    else this.#debtors.delete(account);
    this.update(account);
  }

  /** Records the charge and the client of an account. Only accounts call this. */
  update(account: BudgetAccount, isRenewed = false): void {
    const bytes = this.#accounts.has(account) ? account.chargedBytes : 0;
    if (bytes === 0) this.#charges.delete(account);
    else if (isRenewed || !this.#charges.has(account)) this.#charges.add(account, account.ip, bytes);
    else this.#charges.resize(account, bytes);
    if (this.#isEnforcementDue || this.bytes <= this.#limits.hardBytes) return;
    // The caller may be in the middle of setting up the very thing that has to go.
    this.#isEnforcementDue = true;
    queueMicrotask(() => {
      this.enforce();
      this.#isEnforcementDue = false;
    });
  }

  /** Applies the hard limit. */
  enforce(): void {
    const { hardBytes } = this.#limits;
    if (this.bytes <= hardBytes || this.#isEvicting) return;
    // Some of the recorded bytes may have left since they were measured.
    for (const account of this.#debtors) account.measure();
    this.#isEvicting = true;
    const spared: BudgetAccount[] = [];
    const sparedMax = Math.min(SPARED_MAX, Math.floor(this.#charges.size * SPARED_SHARE_MAX));
    const youngSince = performance.now() - YOUNG_MS;
    let sparedBytes = 0;
    let evictions = 0;
    while (this.#charges.size > 0) {
      if (this.bytes + sparedBytes <= hardBytes * (evictions < ROUND_EVICTIONS ? LOW_WATER : 1)) break;
      const debtor = this.#findLargestDebtor(this.#charges);
      const account = debtor ?? getOldest(this.#charges);
      if (debtor === undefined && account.renewedAt > youngSince && spared.length < sparedMax) {
        spared.push(account);
        sparedBytes += account.chargedBytes;
        this.#charges.delete(account);
      } else {
        this.#evict(account, hardBytes);
        evictions++;
      }
    }
    for (const account of spared) this.update(account);
    this.#isEvicting = false;
  }

  /** Returns the connection with the largest debt at the heaviest address, unless all debts there are small. */
  #findLargestDebtor({ heaviest }: FairPool<BudgetAccount>): BudgetAccount | undefined {
    let largest: BudgetAccount | undefined;
    for (const account of this.#debtors)
      if (account.bytes > (largest?.bytes ?? 0) && heaviest.has(account)) largest = account;
    return largest;
  }

  #evict(account: BudgetAccount, limitBytes: number): void {
    this.onEvicted(unmapIpv4(account.ip), account.chargedBytes, limitBytes);
    account.evict();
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
    if (this.#debtBytes > softBytes) this.#closeStalled(stalledBytes > softBytes ? stalled : overdue);
    this.enforce();
  }

  #closeStalled(stalled: readonly BudgetAccount[]): void {
    const { softBytes } = this.#limits;
    const candidates = new FairPool<BudgetAccount>();
    for (const account of stalled) candidates.add(account, account.ip, account.bytes);
    while (candidates.size > 0 && this.#debtBytes > softBytes * LOW_WATER) {
      const account = this.#findLargestDebtor(candidates) ?? getOldest(candidates);
      candidates.delete(account);
      this.#evict(account, softBytes);
    }
  }

  close(account: BudgetAccount): void {
    account.clear();
    this.#charges.delete(account);
    this.#accounts.delete(account);
    if (this.#accounts.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

/** Returns the account of the heaviest address that has gone longest without a new request. */
function getOldest({ heaviest: [oldest] }: FairPool<BudgetAccount>): BudgetAccount {
  return must(oldest, () => "the pool of charges is empty");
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

/** The memory that is freed by closing one connection. */
export class BudgetAccount {
  readonly budget: MemoryBudget;
  socket: Socket;
  /** The client's address. A trusted proxy's connection counts for its latest client. */
  ip: string;
  /** When the latest request began, as a `performance.now()` value. */
  renewedAt = performance.now();
  /** The debt. */
  bytes = 0;
  heldBytes = 0;
  /** Each meter's function and its last reading. */
  readonly #readings = new Map<() => number, { bytes: number; readonly takesRoom: boolean }>();
  #transferredBytes = 0;
  #idleSweeps = 0;
  readonly #tcpSocket: Socket;
  #isTls = false;
  #streams = 0;
  #largestWriteBytes = 0;
  /** The bytes that a proxy's connection has transferred for its earlier clients. */
  #earlierTrafficBytes = 0;
  #client: Client | undefined;

  constructor(budget: MemoryBudget, socket: Socket) {
    this.budget = budget;
    this.ip = socket.remoteAddress ?? "";
    this.#tcpSocket = socket;
    this.socket = socket;
    this.attach(socket);
  }

  /** Sets the socket that carries the requests. After a TLS handshake, that is no longer the TCP socket. */
  attach(socket: Socket): void {
    this.socket = socket;
    accounts.set(socket, this);
    // Measure on "drain", because other responses may be waiting for the room that this connection has just freed.
    socket.on("drain", () => this.measure());
  }

  get client(): Client {
    this.#client ??= identifyClient(this.socket.remoteAddress ?? "");
    return this.#client;
  }

  get network(): string {
    return identifyClient(this.ip).network;
  }

  get trafficBytes(): number {
    return this.#getTransferredBytes() - this.#earlierTrafficBytes;
  }

  get chargedBytes(): number {
    const { sizes } = this.budget;
    if (sizes === undefined) return this.bytes;
    const fixedBytes = sizes.connection + Math.max(0, this.#streams - 1) * sizes.stream;
    // Fixed sizes that also covered large transfers would leave room for too few members.
    const inputBytes = Math.min(this.socket.bytesRead, INPUT_BYTES_MAX);
    const tlsBytes = this.#isTls ? sizes.tls + this.#largestWriteBytes : 0;
    return fixedBytes + inputBytes + tlsBytes + this.bytes;
  }

  startTls(): void {
    this.#isTls = true;
    this.budget.update(this);
  }

  /** Counts an HTTP/2 stream or a pipelined request that has opened (1) or closed (-1). */
  countStream(change: 1 | -1, hasLargeHead: boolean): void {
    this.#streams += hasLargeHead ? change * LARGE_HEAD_STREAMS : change;
    if (this.budget.sizes !== undefined) this.budget.update(this);
  }

  /** TLS keeps a buffer the size of the largest write until the connection closes. */
  recordWrite(bytes: number): void {
    if (bytes <= this.#largestWriteBytes) return;
    this.#largestWriteBytes = bytes;
    this.budget.update(this);
  }

  /**
   * Notes that a request has begun.
   * @param ip The client behind a trusted proxy. Otherwise the proxy would be the heaviest network, and all its clients
   * would give way.
   */
  renew(ip = this.ip): void {
    if (ip !== this.ip && this.ip !== this.socket.remoteAddress)
      this.#earlierTrafficBytes = this.#getTransferredBytes();
    this.ip = ip;
    this.renewedAt = performance.now();
    this.budget.update(this, true);
  }

  /** Closes the connection. The service resets it, because the kernel would otherwise keep the unread output. */
  evict(): void {
    const { socket } = this;
    this.budget.close(this);
    // libuv cannot reset a socket in the middle of its shutdown, and Node would then never close it.
    const isShuttingDown = socket.writableEnded && socket.writableLength === 0 && !socket.writableFinished;
    // During a TLS handshake, a shutdown would only show on the TLS socket, which Node has not handed over yet.
    const isInHandshake = this.#isTls && socket === this.#tcpSocket;
    if (this.budget.sizes === undefined || isShuttingDown || isInHandshake) socket.destroy();
    else this.#tcpSocket.resetAndDestroy();
    // Discard the unread input now. Before the socket has closed, thousands of others may be read.
    if (socket.destroyed && socket.readableLength > 0)
      socket.removeAllListeners("data").read(socket.readableLength);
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
    this.budget.update(this);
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
      const transferred = this.#getTransferredBytes();
      const progressBytes = Math.max(PROGRESS_BYTES, this.bytes * debtShare);
      if (transferred - this.#transferredBytes < progressBytes) return ++this.#idleSweeps;
      this.#transferredBytes = transferred;
    }
    this.#idleSweeps = 0;
    return 0;
  }

  /** Measures the connection's progress where bytes enter and leave the process. */
  #getTransferredBytes(): number {
    return this.socket.bytesRead + getSentBytes(this.#tcpSocket);
  }

  #set(read: () => number, bytes: number): void {
    const last = this.#readings.get(read);
    if (last === undefined || last.bytes === bytes) return;
    this.budget.record(this, bytes - last.bytes, last.takesRoom);
    last.bytes = bytes;
  }
}

/**
 * Node's public counters do not move until a write is complete, which takes minutes for a large response on a slow
 * link. These fields are libuv's counters, and a test fails if Node removes them.
 */
interface SocketInternals {
  readonly _handle?: { readonly bytesWritten: number; readonly writeQueueSize: number } | null;
}

/**
 * Returns the bytes that the operating system has accepted for sending.
 * @param tcpSocket With TLS, this is the socket under the TLS socket.
 */
export function getSentBytes(tcpSocket: Socket & SocketInternals): number {
  const handle = tcpSocket._handle;
  return handle ? handle.bytesWritten - handle.writeQueueSize : 0;
}
