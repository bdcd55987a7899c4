/**
 * DNS over TCP (RFC 7766), with pipelined queries, out-of-order replies and zone transfers. Each client's connections,
 * pending queries, unsent bytes and idle time are limited.
 */

import { createServer, type Server, type Socket } from "node:net";
import { assert } from "#lib/assert.ts";
import { FairPool } from "#lib/limits/fair-pool.ts";
import type { MemoryBudget, Meter } from "#lib/limits/memory-budget.ts";
import { PerClientLimit } from "#lib/limits/per-client-limit.ts";
import { getLane, type Lane, ownLane } from "#lib/limits/scheduler.ts";
import { normalizeAddress } from "#lib/networks.ts";
import { DNS_HEADER_BYTES, MESSAGE_BYTES_MAX } from "./protocol.ts";
import type { DnsReply } from "./reply.ts";

/**
 * Returns a reply, a promise that never rejects, or the messages of a zone transfer. It must not throw. If a transfer
 * fails, the connection is closed so that the client does not accept a partial zone.
 */
export type TcpHandler = (
  query: Buffer,
  from: string,
  lane: Lane,
) => Uint8Array | undefined | Promise<DnsReply> | AsyncIterable<Uint8Array>;

export interface TcpLimits {
  /**
   * The limit for all clients together. Beyond it, the server closes the longest idle connection of the client that has
   * the most connections.
   */
  readonly connectionsMax: number;
  /** The limit per address (per /64 for IPv6). Further connections are closed at once. */
  readonly connectionsPerClientMax: number;
  /** A connection is closed after this long without a reply being written or drained (RFC 7766 §6.2.3). */
  readonly idleMs: number;
  /** The maximum number of pending queries per connection. Reading pauses at this limit. */
  readonly inFlightMax: number;
  /** Connections, their unsent replies and their partly received queries count against this budget. */
  readonly budget?: MemoryBudget | undefined;
}

export const TCP_LIMITS: Omit<TcpLimits, "connectionsMax"> = {
  connectionsPerClientMax: 200,
  idleMs: 10_000,
  inFlightMax: 64,
};

/**
 * A network may open this many times as many connections as one address. The usual factor of ten would let one network
 * take all connections.
 */
const TCP_NETWORK_FACTOR = 4;
/** Reading pauses at this many unsent bytes. It is low, because a short reply takes many times its length in memory. */
const UNSENT_BYTES_MAX = 4096;

export type TcpConnections = FairPool<TcpConnection>;

interface SharedState {
  readonly limits: TcpLimits;
  readonly answer: TcpHandler;
  readonly onError: (error: unknown) => void;
  /** Ordered by last activity, oldest first. */
  readonly connections: Set<TcpConnection>;
  readonly byClient: TcpConnections;
}

export class TcpServer {
  /** The caller must call `listen` on this server. */
  readonly server: Server;
  readonly #shared: SharedState;
  readonly #clients: PerClientLimit;
  readonly #idleTimer: NodeJS.Timeout;

  /** @param byClient Servers that share this pool also share `connectionsMax`. */
  constructor(
    answer: TcpHandler,
    onError: (error: unknown) => void,
    limits: TcpLimits,
    byClient: TcpConnections = new FairPool(),
  ) {
    this.#shared = { limits, answer, onError, connections: new Set(), byClient };
    this.#clients = new PerClientLimit(limits.connectionsPerClientMax, TCP_NETWORK_FACTOR);
    this.#idleTimer = setInterval(() => this.#closeIdle(), Math.ceil(limits.idleMs / 10)).unref();
    const options = { allowHalfOpen: true, noDelay: true, highWaterMark: UNSENT_BYTES_MAX };
    this.server = createServer(options, (socket) => this.#accept(socket));
  }

  get connections(): number {
    return this.#shared.connections.size;
  }

  /** Stops accepting queries and sends the pending replies. Connections are cut after `graceMs`. */
  async close(graceMs: number): Promise<void> {
    const { connections } = this.#shared;
    const closed = new Promise<void>((resolve) => this.server.close(() => resolve()));
    for (const connection of connections) connection.finish();
    const deadline = setTimeout(() => {
      for (const connection of connections) connection.destroy();
    }, graceMs);
    await closed;
    clearTimeout(deadline);
    clearInterval(this.#idleTimer);
  }

  #accept(socket: Socket): void {
    const { connections, byClient, limits } = this.#shared;
    const client = normalizeAddress(socket.remoteAddress ?? "");
    const slots = this.#clients.getSlots(client);
    if (!slots.take()) {
      socket.on("error", () => {});
      socket.destroy();
      return;
    }
    const connection = new TcpConnection(socket, client, this.#shared);
    socket.once("close", () => {
      slots.release();
      getLane(socket).dropWork();
      connections.delete(connection);
      byClient.delete(connection);
    });
    if (byClient.size <= limits.connectionsMax) return;
    [...byClient.heaviest]
      .reduce((idlest, each) => (each.activeAt < idlest.activeAt ? each : idlest))
      .destroy();
  }

  #closeIdle(): void {
    const deadline = performance.now() - this.#shared.limits.idleMs;
    for (const connection of this.#shared.connections) {
      if (connection.activeAt > deadline) break;
      connection.destroy();
    }
  }
}

class TcpConnection {
  readonly #socket: Socket;
  readonly #client: string;
  readonly #shared: SharedState;
  readonly #meter: Meter | undefined;
  #reader = new DnsFrameReader();
  #inFlight = 0;
  /** True while further queries wait for the connection's next turn. */
  #isYielding = false;
  /** Set when no more input is accepted: after end of stream, after a framing error or during shutdown. */
  #isClosing = false;
  activeAt = performance.now();

  constructor(socket: Socket, client: string, shared: SharedState) {
    this.#socket = socket;
    this.#client = client;
    this.#shared = shared;
    this.#meter = shared.limits.budget
      ?.open(socket)
      .addMeter(() => socket.writableLength + this.#reader.pending);
    shared.connections.add(this);
    shared.byClient.add(this, client);
    // Clients often end with a reset. The "close" event follows and cleans up.
    socket.on("error", () => {});
    socket.on("data", (chunk: Buffer) => {
      if (this.#isClosing) return;
      this.#reader.push(chunk);
      this.#processQueries();
    });
    socket.on("drain", () => {
      this.#touch();
      this.#processQueries();
    });
    socket.on("end", () => this.finish());
  }

  /** Stops accepting queries, and closes the connection once the received ones are answered. */
  finish(): void {
    this.#isClosing = true;
    this.#processQueries();
  }

  destroy(): void {
    this.#socket.destroy();
    // Do not wait for "close", or a burst of new connections would all evict this same one.
    this.#shared.connections.delete(this);
    this.#shared.byClient.delete(this);
  }

  #touch(): void {
    if (!this.#shared.connections.delete(this)) return;
    this.activeAt = performance.now();
    this.#shared.connections.add(this);
  }

  get #isSaturated(): boolean {
    return (
      this.#isYielding || this.#inFlight >= this.#shared.limits.inFlightMax || this.#socket.writableNeedDrain
    );
  }

  /** Answers buffered queries until a limit is reached. It runs again whenever there is new capacity. */
  #processQueries(): void {
    const socket = this.#socket;
    if (socket.destroyed) return;
    socket.cork();
    while (!this.#isSaturated && this.#reader.pending > 0 && this.#takeTurn()) {
      const query = this.#reader.next();
      if (query === undefined) break;
      if (query.length < DNS_HEADER_BYTES) {
        // No DNS client sends this, so the framing of the remaining bytes cannot be trusted.
        this.#isClosing = true;
        this.#reader = new DnsFrameReader();
        break;
      }
      this.#answer(query);
    }
    socket.uncork();
    this.#meter?.update();
    if (this.#isSaturated) {
      socket.pause();
      return;
    }
    // Keep reading even while closing. Unread bytes would cause a reset, which could discard our replies.
    socket.resume();
    if (this.#isClosing && this.#inFlight === 0 && !socket.writableEnded) socket.end();
  }

  #answer(query: Buffer): void {
    const answer = this.#shared.answer(query, this.#client, getLane(this.#socket));
    if (answer === undefined || answer instanceof Uint8Array) this.#send(answer);
    else void this.#sendLater(answer);
  }

  #takeTurn(): boolean {
    const lane = getLane(this.#socket);
    if (lane.takeTurn()) return true;
    this.#isYielding = true;
    lane.runLater(() => {
      this.#isYielding = false;
      this.#processQueries();
    });
    return false;
  }

  #send(reply: Uint8Array | undefined): void {
    // An ignored message does not count as activity.
    if (reply === undefined || this.#socket.destroyed) return;
    this.#touch();
    this.#socket.write(frame(reply));
  }

  async #sendLater(answer: Promise<DnsReply> | AsyncIterable<Uint8Array>): Promise<void> {
    this.#inFlight++;
    if (answer instanceof Promise) this.#send(await answer);
    else await this.#stream(answer);
    this.#inFlight--;
    this.#processQueries();
  }

  async #stream(messages: AsyncIterable<Uint8Array>): Promise<void> {
    try {
      for await (const message of messages) {
        this.#send(message);
        if (this.#socket.writableNeedDrain) await this.#waitForDrain();
        // The records are built in this lane too. In the connection's own, the secondary would count as a light client, for
        // which its transfer would have to rest.
        await ownLane.nextTurn();
        if (this.#socket.destroyed) break;
      }
    } catch (error) {
      this.#shared.onError(error);
      this.destroy();
    }
  }

  #waitForDrain(): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        this.#socket.off("drain", done);
        this.#socket.off("close", done);
        resolve();
      };
      this.#socket.on("drain", done);
      this.#socket.on("close", done);
    });
  }
}

/** A reader replaces a buffer that is this many times as large as its content. */
const SPARSE_FACTOR = 4;
const NO_BYTES: Buffer = Buffer.alloc(0);

/** Adds the two-byte length prefix to a message of at most 65,535 bytes (RFC 1035 §4.2.2, RFC 7766 §8). */
export function frame(message: Uint8Array): Buffer {
  assert(
    message.length <= MESSAGE_BYTES_MAX,
    () => `a DNS message of ${message.length} bytes cannot be framed`,
  );
  // A pooled buffer would keep its whole block alive while it waits for the client.
  const framed = Buffer.allocUnsafeSlow(2 + message.length);
  framed.writeUInt16BE(message.length, 0);
  framed.set(message, 2);
  return framed;
}

/**
 * Splits a byte stream into messages. It allocates for the bytes received, never for the announced length. Returned
 * messages are copies, because a view would keep the whole buffer while its query waits for the registry.
 */
export class DnsFrameReader {
  #bytes: Buffer = NO_BYTES;
  #start = 0;
  #end = 0;

  /** The number of buffered bytes. */
  get pending(): number {
    return this.#end - this.#start;
  }

  push(chunk: Buffer): void {
    const pending = this.pending;
    if (pending === 0) {
      this.#bytes = chunk;
      this.#start = 0;
      this.#end = chunk.length;
      return;
    }
    // Doubling avoids quadratic copying when a message arrives byte by byte.
    if (this.#end + chunk.length > this.#bytes.length) {
      const grown = Buffer.allocUnsafeSlow(2 * (pending + chunk.length));
      this.#bytes.copy(grown, 0, this.#start, this.#end);
      this.#bytes = grown;
      this.#start = 0;
      this.#end = pending;
    }
    chunk.copy(this.#bytes, this.#end);
    this.#end += chunk.length;
  }

  /** Returns the next message, or undefined if it is incomplete. */
  next(): Buffer | undefined {
    if (this.pending < 2) return undefined;
    const length = this.#bytes.readUInt16BE(this.#start);
    if (this.pending < 2 + length) return undefined;
    const message = Buffer.alloc(length);
    this.#bytes.copy(message, 0, this.#start + 2);
    this.#start += 2 + length;
    // An idle connection must not keep a large buffer for the few bytes that are left in it.
    if (this.pending * SPARSE_FACTOR < this.#bytes.length) this.#shrink();
    return message;
  }

  #shrink(): void {
    const rest = this.pending === 0 ? NO_BYTES : Buffer.allocUnsafeSlow(this.pending);
    this.#bytes.copy(rest, 0, this.#start, this.#end);
    this.#bytes = rest;
    this.#start = 0;
    this.#end = rest.length;
  }
}
