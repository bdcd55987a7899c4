/**
 * One HTTP/2 server connection with its streams and lifecycle. All frames of one event loop turn leave in one write.
 * Everything that a client can make it buffer has a bound.
 */

import type { Socket } from "node:net";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { type BudgetAccount, getBudgetAccount, type Meter } from "#lib/limits/memory-budget.ts";
import type { ClientSlots } from "#lib/limits/per-client-limit.ts";
import { getLane, type Lane } from "#lib/limits/scheduler.ts";
import { ORDINARY_HEAD_BYTES } from "#net/server/header-size.ts";
import { type RequestHead } from "../request-head.ts";
import { ClientIdentity } from "./client-identity.ts";
import { FloodGuard } from "./flood-guard.ts";
import { type FrameContext, FrameHandler } from "./frame-handler.ts";
import { FrameReader } from "./frame-reader.ts";
import { ConnectionError, Http2ErrorCode, Setting, STREAM_ID_MAX } from "./http2.ts";
import { Keepalive, type KeepaliveTimes } from "./keepalive.ts";
import { ReceiveBudget } from "./receive-budget.ts";
import { Sender } from "./sender.ts";
import type { Stream, StreamHost } from "./stream.ts";
import { type StreamCount, StreamTable } from "./stream-table.ts";

/** A client must send its SETTINGS within this time after connecting. */
const SETTINGS_MS = 10_000;
/** After the final GOAWAY, the client has this long to close the connection. */
const LINGER_MS = 1000;

const KEEPALIVE_PING: Uint8Array = new Uint8Array(8);
/** The acknowledgement of this ping proves that the client has read the preceding GOAWAY. */
const GOAWAY_PING: Uint8Array = Uint8Array.of(0x71, 0x75, 0x6f, 0x72, 0x61, 0x74, 0x65, 0x21);
const NOTHING: Uint8Array = new Uint8Array(0);

/** How long a connection may stay open without a request. PING and SETTINGS do not extend these times. */
export interface IdleTimes {
  readonly beforeFirstMs: number;
  readonly betweenMs: number;
}

/** State shared by all connections of a server. */
export interface ConnectionHost {
  readonly streamsMax: number;
  readonly headerListBytesMax: number;
  readonly keepalive: KeepaliveTimes;
  readonly idle?: IdleTimes | undefined;
  /** The connections update this count. */
  readonly open: StreamCount;
  /** Returns the client's limit on open streams, if it has one. */
  readonly getSlots: ((socket: Socket) => ClientSlots | undefined) | undefined;
  /** Creates the stream for a request. @param head undefined if the headers were too large. */
  accept(connection: Http2Connection, id: number, head: RequestHead | undefined): Stream;
  onClose(connection: Http2Connection): void;
  /** Called when a connection fails. `error` is a ConnectionError if the client violated the protocol. */
  onError(connection: Http2Connection, error: Error): void;
  /** Called with an unexpected exception, which ends its connection only. */
  onBug(error: unknown): void;
}

export class Http2Connection implements FrameContext, StreamHost {
  readonly socket: Socket;
  readonly lane: Lane;
  readonly sender: Sender;
  readonly streams: StreamTable;
  readonly guard: FloodGuard;
  readonly keepalive: Keepalive;
  readonly budget: ReceiveBudget;
  readonly client: ClientIdentity;
  readonly headerListBytesMax: number;
  readonly account: BudgetAccount | undefined;
  /** The size of the messages that are being compressed. */
  compressingBytes = 0;
  now: number;
  readonly #receiveMeter: Meter | undefined;
  readonly #meter: Meter | undefined;
  readonly #host: ConnectionHost;
  readonly #handler: FrameHandler;
  readonly #reader: FrameReader;
  readonly #startedAt: number;
  /** The last tick that found a request open or new, and the latest stream at that time. */
  #busyAt: number;
  #busyStreamId = 0;
  #isFlushScheduled = false;
  #hasSendTurn = false;
  #isPaused = false;
  #isWaitingForTurn = false;
  readonly #takeTurn = (): boolean => this.lane.takeTurn();
  /** Sends the output that has waited for a write. The socket does not emit `drain` after a short write. */
  readonly #onWritten = (): void => {
    if (this.socket.writableLength === 0 && this.sender.output.pendingBytes > 0) this.#handleDrain();
  };
  #headBytes = 0;
  /** While draining, open streams may finish but new ones are not served. */
  #state: "open" | "draining" | "closed" = "open";
  /** The final GOAWAY, which names the last stream to be served, has been sent. */
  #isLastIdKnown = false;

  /** @param now A `performance.now()` value, like all times in this module. */
  constructor(socket: Socket, host: ConnectionHost, now: number) {
    this.socket = socket;
    this.lane = getLane(socket);
    this.#host = host;
    this.now = now;
    this.#startedAt = now;
    this.#busyAt = now;
    this.headerListBytesMax = host.headerListBytesMax;
    this.sender = new Sender(socket);
    this.streams = new StreamTable(host.streamsMax, host.open, host.getSlots?.(socket));
    this.guard = new FloodGuard(now);
    this.keepalive = new Keepalive(host.keepalive, now);
    this.budget = new ReceiveBudget();
    this.account = getBudgetAccount(socket);
    this.#meter = this.account?.addMeter(
      () =>
        this.sender.queuedBytes +
        this.sender.output.pendingBytes +
        this.compressingBytes +
        socket.writableLength +
        this.#headBytes,
    );
    this.client = new ClientIdentity(socket);
    this.#handler = new FrameHandler(this);
    this.#reader = new FrameReader(this.#handler);
    this.#receiveMeter = this.account?.addMeter(
      () => this.budget.heldBytes + this.#handler.heldBytes + this.#reader.heldBytes,
      false,
    );
    this.sender.sendSettings([
      [Setting.maxConcurrentStreams, host.streamsMax],
      [Setting.maxHeaderListSize, host.headerListBytesMax],
    ]);
    this.#handler.restoreWindow();
    // HTTP/2 has no use for a half-open connection.
    socket.allowHalfOpen = false;
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
    socket.on("drain", () => this.#handleDrain());
    socket.on("error", (error) => host.onError(this, error));
    socket.on("close", () => {
      this.#markClosed();
      host.onClose(this);
    });
    // In this order, the client's first frames are read before the flush, so one write has our SETTINGS and our replies.
    socket.resume();
    this.scheduleFlush();
  }

  /** Schedules a flush for the end of this tick. */
  scheduleFlush(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    process.nextTick(() => this.#flush());
  }

  accept(id: number, head: RequestHead | undefined): Stream {
    const stream = this.#host.accept(this, id, head);
    if (head !== undefined && head.bytes > ORDINARY_HEAD_BYTES) {
      stream.headBytes = head.bytes;
      this.#headBytes += head.bytes;
    }
    this.account?.countStream(1, stream.headBytes > 0);
    return stream;
  }

  remove(stream: Stream, mayStillReceive: boolean): void {
    if (stream.isClosed) return;
    stream.isClosed = true;
    this.streams.delete(stream);
    this.#headBytes -= stream.headBytes;
    this.account?.countStream(-1, stream.headBytes > 0);
    this.sender.forget(stream);
    if (stream.heldBytes > 0) stream.release(stream.heldBytes);
    if (mayStillReceive) this.streams.remember(stream.id);
    stream.handleClose();
    this.#finishIfDrained();
  }

  handlePingAck(data: Uint8Array): boolean {
    if (data.every((byte) => byte === 0)) return true;
    if (this.#state !== "draining" || !GOAWAY_PING.every((byte, at) => byte === data[at])) return false;
    if (this.#isLastIdKnown) return true;
    this.#isLastIdKnown = true;
    this.streams.lastServedId = this.streams.lastId;
    this.sender.sendGoAway(this.streams.lastId, Http2ErrorCode.noError, NOTHING);
    this.#finishIfDrained();
    return true;
  }

  /** Begins a graceful shutdown, in which calls in flight may finish. */
  drain(): void {
    if (this.#state !== "open") return;
    this.#state = "draining";
    // Requests may still be in transit. They arrive before the ping's acknowledgement (RFC 9113 §6.8).
    this.sender.sendGoAway(STREAM_ID_MAX, Http2ErrorCode.noError, utf8Encode("graceful_stop"));
    this.sender.sendPing(GOAWAY_PING, false);
    this.scheduleFlush();
  }

  /** Checks the SETTINGS timeout, the idle time and keepalive. The server calls this periodically. */
  tick(now: number): void {
    if (this.#state === "closed") return;
    this.now = now;
    if (!this.#handler.hasSettings && now - this.#startedAt >= SETTINGS_MS) {
      this.#fail(new ConnectionError(Http2ErrorCode.settingsTimeout, "no SETTINGS frame received"));
      return;
    }
    if (this.#checkIdleTime(now)) {
      // A request that is in transit has a higher ID, so the client repeats it on a new connection (RFC 9113 §6.8).
      if (!this.#isLastIdKnown) this.sender.sendGoAway(this.streams.lastId, Http2ErrorCode.noError, NOTHING);
      this.#end();
      this.#linger();
      return;
    }
    const due = this.keepalive.getDueAction(now);
    if (due === "close") this.destroy();
    else if (due === "ping") {
      this.sender.sendPing(KEEPALIVE_PING, false);
      this.scheduleFlush();
    }
  }

  /** @returns true if the connection has been without a request for too long. */
  #checkIdleTime(now: number): boolean {
    const { idle } = this.#host;
    if (idle === undefined) return false;
    const { size, lastId } = this.streams;
    // A response may still be in the socket's buffer after its stream has closed.
    if (size > 0 || lastId !== this.#busyStreamId || this.socket.writableLength > 0) this.#busyAt = now;
    this.#busyStreamId = lastId;
    // A client that only reads while it waits for a response would otherwise delay a shutdown until its deadline.
    if (this.#state === "draining") return now - this.#busyAt >= LINGER_MS;
    return now - this.#busyAt >= (lastId === 0 ? idle.beforeFirstMs : idle.betweenMs);
  }

  destroy(): void {
    this.socket.destroy();
    this.#markClosed();
  }

  #read(chunk: Uint8Array): void {
    if (this.#state === "closed") return;
    this.now = performance.now();
    this.keepalive.recordInput(this.now);
    if (!this.lane.takeTurn()) {
      this.#readLater(chunk);
      return;
    }
    // Responses produced during this read are flushed together at its end.
    const wasScheduled = this.#isFlushScheduled;
    this.#isFlushScheduled = true;
    let at: number;
    try {
      at = this.#reader.read(chunk, this.#takeTurn);
      this.#handler.settle();
    } catch (error) {
      if (error instanceof ConnectionError) this.#fail(error);
      else this.#abort(error);
      return;
    }
    this.#isFlushScheduled = wasScheduled;
    if (!wasScheduled) this.#flush();
    if (at < chunk.length) this.#readLater(chunk.subarray(at));
  }

  /**
   * Puts unread input back into the socket and pauses it until the lane's next turn. TCP then slows down a client that
   * sends faster than its turns allow.
   */
  #readLater(rest: Uint8Array): void {
    this.#isWaitingForTurn = true;
    this.socket.pause().unshift(rest);
    this.lane.runLater(() => {
      this.#isWaitingForTurn = false;
      if (!this.#isPaused) this.socket.resume();
    });
  }

  #flush(): void {
    if (this.#state === "closed") return;
    const { sender, socket, guard } = this;
    // The loop also flushes anything written while it runs.
    this.#isFlushScheduled = true;
    try {
      do {
        sender.pump();
        // Only one write is in flight, because each keeps a whole slab, even if the client's window allows just one byte.
        if (socket.writableLength > 0) break;
        this.account?.recordWrite(sender.output.pendingBytes);
        sender.output.flush(socket, this.#onWritten);
      } while (sender.output.pendingBytes > 0 || (sender.canPump && this.#maySendMore()));
    } catch (error) {
      this.#abort(error);
      return;
    }
    this.#isFlushScheduled = false;
    this.#meter?.update();
    this.#receiveMeter?.update();
    // TLS reports completed writes late, so unsent bytes alone do not promise the `#handleDrain` that ends a pause.
    const expectsDrain = socket.writableNeedDrain || sender.output.pendingBytes > 0;
    if (socket.writableLength === 0) guard.markDrained();
    else if (guard.isBacklogged && expectsDrain && !this.#isPaused) {
      this.#isPaused = true;
      socket.pause();
    }
  }

  /**
   * Whether the lane has time left to send more. If not, a flush is scheduled for its next turn. Without this check, a
   * client that reads as fast as we write would get all of its responses in one turn.
   */
  #maySendMore(): boolean {
    if (this.lane.takeTurn()) return true;
    if (!this.#hasSendTurn)
      this.lane.runLater(() => {
        this.#hasSendTurn = false;
        this.#flush();
      });
    this.#hasSendTurn = true;
    return false;
  }

  #handleDrain(): void {
    this.guard.markDrained();
    if (this.#isPaused && this.#state !== "closed") {
      this.#isPaused = false;
      if (!this.#isWaitingForTurn) this.socket.resume();
    }
    this.#flush();
  }

  #finishIfDrained(): void {
    if (this.#state !== "draining" || !this.#isLastIdKnown || this.streams.size > 0) return;
    // This is deferred because the last response is still being written.
    process.nextTick(() => this.#end());
  }

  /**
   * Closes the connection after a bug. It sends no GOAWAY, because the exception may have left half a frame in the
   * output.
   */
  #abort(error: unknown): void {
    this.#host.onBug(error);
    this.destroy();
  }

  #fail(error: ConnectionError): void {
    if (this.#state === "closed") return;
    this.sender.sendGoAway(this.streams.lastId, error.code, utf8Encode(error.message));
    this.#host.onError(this, error);
    this.#end();
    this.#linger();
  }

  /** Flushes and closes. Further input is discarded, because closing with unread input would drop our last frames. */
  #end(): void {
    if (this.#state === "closed") return;
    const { socket } = this;
    this.sender.output.flush(socket);
    this.#markClosed();
    socket.resume();
    socket.end(() => this.#linger());
  }

  #linger(): void {
    const { socket } = this;
    if (socket.destroyed) return;
    const linger = setTimeout(() => socket.destroy(), LINGER_MS);
    socket.once("close", () => clearTimeout(linger));
  }

  #markClosed(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    for (const stream of this.streams.values()) {
      this.remove(stream, false);
      stream.handleAbort();
    }
  }
}
