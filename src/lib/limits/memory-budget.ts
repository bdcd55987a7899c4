/**
 * One memory budget, across all protocols, for what clients make a server keep. Each connection and each HTTP/2 stream
 * has a charge, which is its measured size. A connection is also charged its debt: the responses that its client has not
 * read, and the requests that it has not finished sending. When the budget is full, the heaviest network gives way, so
 * that a client cannot lock others out by using up the budget.
 */
import type { Socket } from "node:net";
import type { Logger } from "pino";
import { must } from "../assert.ts";
import { unmapIpv4 } from "../host-port.ts";
import { createThrottledLog } from "../log/throttled-log.ts";
import { type Client, identifyClient } from "./client.ts";
import { FairPool } from "./fair-pool.ts";
import { ResponseRoom, SMALL_BYTES } from "./response-room.ts";

/** The parts of a transport that have a fixed size. `tls` and `http2` come on top of `connection`. */
export type TransportPart = "connection" | "tls" | "http2" | "call" | "bridgedRequest" | "pipelinedRequest";

export interface BudgetLimits {
  /** Above this total of debts, stalled connections are closed. */
  readonly softBytes: number;
  /** Above this total of charges, clients give way at once, whether they are stalled or not. */
  readonly hardBytes: number;
  /** The size of the `ResponseRoom`. Default: half of `hardBytes`. */
  readonly roomBytes?: number;
  /** The bytes of each part. Without them, only debts are charged. */
  readonly sizes?: Readonly<Record<TransportPart, number>>;
}

const MEBIBYTE = 1024 * 1024;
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
/** A round that is back within the limit ends after this many evictions, because thousands would block the event loop. */
const ROUND_EVICTIONS = 64;
/**
 * etcd exits if its registration or the poll for its own key is cut off, whereas it repeats a long poll or a watch. A
 * round therefore passes over connections and streams whose latest request is younger than etcd's timeout.
 */
const YOUNG_MS = 5000;
/**
 * A round passes over at most this many young charges, and this share of all charges. That is enough for a few
 * bootstraps, but too little to shelter an attacker who keeps all its connections young.
 */
const SPARED_MAX = 32;
const SPARED_SHARE_MAX = 0.125;

/** Node reads a TLS connection into buffers that grow to about this size, and never shrink. */
const TLS_READ_BYTES_MAX = 96 * 1024;

const accounts = new WeakMap<object, BudgetAccount>();
const streamCharges = new WeakMap<object, Charge>();

/** Returns the charge of the connection or the HTTP/2 stream that carries a request's socket. */
export function getCharge(socket: object): Charge | undefined {
  return accounts.get(socket)?.charge ?? streamCharges.get(socket);
}

/** Lets `getCharge` find the charge of an HTTP/2 stream by the socket that stands in for the stream. */
export function assignCharge(socket: object, charge: Charge | undefined): void {
  if (charge !== undefined) streamCharges.set(socket, charge);
}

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
  /** Called with the client's address for each connection or stream that is closed. The default logs a warning. */
  onEvicted: (ip: string, bytes: number, limitBytes: number) => void;
  readonly #limits: BudgetLimits;
  readonly #charges = new FairPool<Charge>();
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

  /** Opens the account of a connection. It closes with the socket. */
  open(socket: Socket): BudgetAccount {
    const charge = new Charge(this, socket.remoteAddress ?? "", () => {
      this.#close(account);
      account.socket.destroy();
    });
    const account: BudgetAccount = new BudgetAccount(this, socket, charge);
    this.#accounts.add(account);
    this.#timer ??= setInterval(() => this.#sweep(), SWEEP_MS).unref();
    charge.addPart("connection");
    if (socket.destroyed) this.#close(account);
    else socket.once("close", () => this.#close(account));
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
    account.charge.add(change);
  }

  /** Records the size and the client of a charge. Only charges call this. */
  update(charge: Charge, isRenewed = false): void {
    if (charge.bytes === 0) this.#charges.delete(charge);
    else if (isRenewed || !this.#charges.has(charge)) this.#charges.add(charge, charge.ip, charge.bytes);
    else this.#charges.resize(charge, charge.bytes);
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
    const spared: Charge[] = [];
    const sparedMax = Math.min(SPARED_MAX, Math.floor(this.#charges.size * SPARED_SHARE_MAX));
    const youngSince = performance.now() - YOUNG_MS;
    let sparedBytes = 0;
    let evictions = 0;
    while (this.#charges.size > 0) {
      if (this.bytes + sparedBytes <= hardBytes * (evictions < ROUND_EVICTIONS ? LOW_WATER : 1)) break;
      const debtor = this.#findLargestDebtor(this.#charges);
      const charge = debtor ?? getOldest(this.#charges);
      if (debtor === undefined && charge.renewedAt > youngSince && spared.length < sparedMax) {
        spared.push(charge);
        sparedBytes += charge.bytes;
        this.#charges.delete(charge);
      } else {
        this.#evict(charge, hardBytes);
        evictions++;
      }
    }
    for (const charge of spared) this.update(charge);
    this.#isEvicting = false;
  }

  /** Returns the connection with the largest debt at the heaviest address, unless all debts there are small. */
  #findLargestDebtor({ heaviest }: FairPool<Charge>): Charge | undefined {
    let largest: BudgetAccount | undefined;
    for (const account of this.#debtors)
      if (account.bytes > (largest?.bytes ?? 0) && heaviest.has(account.charge)) largest = account;
    return largest?.charge;
  }

  #evict(charge: Charge, limitBytes: number): void {
    this.onEvicted(unmapIpv4(charge.ip), charge.bytes, limitBytes);
    charge.release();
    charge.evict();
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
    const candidates = new FairPool<Charge>();
    for (const { charge, bytes } of stalled) candidates.add(charge, charge.ip, bytes);
    while (candidates.size > 0 && this.#debtBytes > softBytes * LOW_WATER) {
      const charge = this.#findLargestDebtor(candidates) ?? getOldest(candidates);
      candidates.delete(charge);
      this.#evict(charge, softBytes);
    }
  }

  #close(account: BudgetAccount): void {
    account.clear();
    account.charge.release();
    this.#accounts.delete(account);
    if (this.#accounts.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}

/** Returns the charge of the heaviest address that has gone longest without a new request. */
function getOldest({ heaviest: [oldest] }: FairPool<Charge>): Charge {
  return must(oldest, () => "the pool of charges is empty");
}

/**
 * The memory that is freed by closing one connection or one HTTP/2 stream. Whatever lives on it, such as a long poll,
 * adds its own size.
 */
export class Charge {
  /** The client's address. */
  ip: string;
  bytes = 0;
  /** When the latest request began, as a `performance.now()` value. */
  renewedAt = performance.now();
  /** Closes the connection or stream, in a way that makes its client try again. */
  readonly evict: () => void;
  readonly #budget: MemoryBudget;
  readonly #connection: Charge | undefined;
  #isReleased = false;

  /** @param connection The charge of a stream's connection. */
  constructor(budget: MemoryBudget, ip: string, evict: () => void, connection?: Charge) {
    this.#budget = budget;
    this.ip = ip;
    this.evict = evict;
    this.#connection = connection;
  }

  /** Adds bytes, or takes them off again. Does nothing after `release`. */
  add(bytes: number): void {
    if (this.#isReleased || bytes === 0) return;
    this.bytes += bytes;
    this.#budget.update(this);
  }

  /** Adds the size of a part, and returns it. */
  addPart(part: TransportPart): number {
    const bytes = this.#budget.sizes?.[part] ?? 0;
    this.add(bytes);
    return bytes;
  }

  /**
   * Notes that a request has begun. A stream renews its connection too, so the connection outlasts its streams.
   * @param ip The client behind a trusted proxy. The proxy's connection counts for its latest client, because the proxy
   * would otherwise be the heaviest network, and all its clients would give way.
   */
  renew(ip = this.ip): void {
    this.ip = ip;
    this.renewedAt = performance.now();
    this.#budget.update(this, true);
    this.#connection?.renew(ip);
  }

  release(): void {
    this.add(-this.bytes);
    this.#isReleased = true;
  }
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
  readonly budget: MemoryBudget;
  readonly charge: Charge;
  socket: Socket;
  bytes = 0;
  heldBytes = 0;
  /** Each meter's function and its last reading. */
  readonly #readings = new Map<() => number, { bytes: number; readonly takesRoom: boolean }>();
  #transferredBytes = 0;
  #idleSweeps = 0;
  #tlsReadBytes = 0;
  #tlsWriteBytes = 0;
  #client: Client | undefined;

  constructor(budget: MemoryBudget, socket: Socket, charge: Charge) {
    this.budget = budget;
    this.charge = charge;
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
        this.#measureTlsBuffers();
        this.budget.enforce();
      },
      close: () => {
        this.#set(read, 0);
        this.#readings.delete(read);
      },
    };
  }

  /** Charges an HTTP/2 stream. Returns undefined if the budget counts only debts. */
  chargeStream(part: TransportPart, evict: () => void): Charge | undefined {
    if (this.budget.sizes === undefined) return undefined;
    const charge = new Charge(this.budget, this.socket.remoteAddress ?? "", evict, this.charge);
    charge.addPart(part);
    return charge;
  }

  measure(): void {
    for (const read of this.#readings.keys()) this.#set(read, read());
    this.#measureTlsBuffers();
  }

  /** Node keeps a buffer the size of a TLS connection's largest write until the connection closes. */
  #measureTlsBuffers(): void {
    const { socket } = this;
    if (this.budget.sizes === undefined || !("encrypted" in socket)) return;
    const chargedBytes = this.#tlsReadBytes + this.#tlsWriteBytes;
    this.#tlsReadBytes = Math.min(socket.bytesRead, TLS_READ_BYTES_MAX);
    this.#tlsWriteBytes = Math.max(socket.writableLength, this.#tlsWriteBytes);
    this.charge.add(this.#tlsReadBytes + this.#tlsWriteBytes - chargedBytes);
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

/**
 * Node's public counters do not move until a write is complete, which takes minutes for a large response on a slow
 * link. These fields are libuv's counters, and a test fails if Node removes them.
 */
interface SocketInternals {
  /** The TCP socket under a TLS socket. */
  readonly _parent?: SocketInternals | null;
  readonly _handle?: { readonly bytesWritten: number; readonly writeQueueSize: number } | null;
}

/**
 * Measures a connection's progress where bytes enter and leave the process: the bytes received, plus the bytes that the
 * operating system has accepted for sending.
 */
export function getTransferredBytes(socket: Socket & SocketInternals): number {
  const handle = (socket._parent ?? socket)._handle;
  return socket.bytesRead + (handle ? handle.bytesWritten - handle.writeQueueSize : 0);
}
