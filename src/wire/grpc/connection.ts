/**
 * One HTTP/2 connection: its socket, its streams, and how it begins and ends. What is written in one turn of the loop
 * leaves in one write. Everything that a client can make it keep has a bound.
 */
import type { Socket } from "node:net";
import type { ClientSlots } from "../../lib/per-client-limit.ts";
import { type Account, accountOf, type Meter } from "../../lib/slow-client-budget.ts";
import { utf8Encode } from "../../lib/utf8.ts";
import { ClientIdentity } from "./client-identity.ts";
import { FloodGuard } from "./flood-guard.ts";
import { type FrameContext, FrameHandler } from "./frame-handler.ts";
import { FrameReader } from "./frame-reader.ts";
import { ConnectionError, ErrorCode, Setting, STREAM_ID_MAX } from "./http2.ts";
import { Keepalive, type KeepaliveTimes } from "./keepalive.ts";
import { ReceiveBudget } from "./receive-budget.ts";
import type { RequestHead } from "./request-head.ts";
import { Sender } from "./sender.ts";
import type { Stream } from "./stream.ts";
import { type OpenStreams, StreamTable } from "./stream-table.ts";

/** From the connection to the client's SETTINGS. */
const SETTINGS_MS = 10_000;
/** A client that was told that its connection ends has this long to close it. */
const LINGER_MS = 1000;

/** While more response bytes than this wait, the connection produces no further responses. */
const UNSENT_BYTES_MAX = 16 * 1024 * 1024;
/** The same limit while the slow-client budget restricts it. Clients that keep up with their responses stay below it. */
const UNSENT_BYTES_FAIR = 65_536;
/** Headers up to this size are part of a stream's fixed cost. */
const ORDINARY_HEAD_BYTES = 2048;
/** A connection whose input has taken this long is not read again before the next turn of the event loop. */
const READ_SLICE_MS = 5;
/** Compressed input can expand a thousandfold, so the time is checked after each piece of this size. */
const COMPRESSED_PIECE_BYTES = 2048;

const KEEPALIVE_PING: Uint8Array = new Uint8Array(8);
/** Asks whether the client has read that its connection ends. */
const GOAWAY_PING: Uint8Array = Uint8Array.of(0x71, 0x75, 0x6f, 0x72, 0x61, 0x74, 0x65, 0x21);
const NOTHING: Uint8Array = new Uint8Array(0);

/** What all connections of a server share. */
export interface ConnectionHost {
  readonly streamsMax: number;
  readonly headerListBytesMax: number;
  readonly keepalive: KeepaliveTimes;
  /** Kept by the connections. */
  readonly open: OpenStreams;
  /** What of those a client may have; undefined: all. */
  readonly placesOf: ((socket: Socket) => ClientSlots | undefined) | undefined;
  /** Begins what the headers ask for. @param head undefined: they were too many. */
  accept(connection: Http2Connection, id: number, head: RequestHead | undefined): Stream;
  closed(connection: Http2Connection): void;
  /** @param error A ConnectionError, where it is the client's fault. */
  failed(connection: Http2Connection, error: Error): void;
  /** Called with an unexpected exception, which ends its connection only. */
  onBug(error: unknown): void;
}

export class Http2Connection implements FrameContext {
  readonly socket: Socket;
  readonly sender: Sender;
  readonly streams: StreamTable;
  readonly guard: FloodGuard;
  readonly keepalive: Keepalive;
  readonly budget: ReceiveBudget;
  readonly client: ClientIdentity;
  readonly headerListBytesMax: number;
  readonly account: Account | undefined;
  /** The size of responses that have been built but have not reached the sender yet. */
  reservedBytes = 0;
  now: number;
  readonly #meter: Meter | undefined;
  readonly #host: ConnectionHost;
  readonly #handler: FrameHandler;
  readonly #reader: FrameReader;
  readonly #startedAt: number;
  /** Work that waits until the connection is no longer overfull. */
  readonly #parked = new Map<Stream, () => void>();
  #isFlushPlanned = false;
  #isPaused = false;
  #isYielding = false;
  #readMs = 0;
  #headBytes = 0;
  /** "draining": streams that are open may end, no new ones begin. */
  #state: "open" | "draining" | "over" = "open";
  /** The client has been told which streams are served to their end. */
  #isLastIdKnown = false;

  /** @param now On the clock of `performance.now()`, as everywhere here. */
  constructor(socket: Socket, host: ConnectionHost, now: number) {
    this.socket = socket;
    this.#host = host;
    this.now = now;
    this.#startedAt = now;
    this.headerListBytesMax = host.headerListBytesMax;
    this.sender = new Sender(socket);
    this.streams = new StreamTable(host.streamsMax, host.open, host.placesOf?.(socket));
    this.guard = new FloodGuard(now);
    this.keepalive = new Keepalive(host.keepalive, now);
    this.budget = new ReceiveBudget();
    this.account = accountOf(socket);
    this.#meter = this.account?.meter(
      () => this.#unsentBytes + socket.writableLength + this.budget.heldBytes + this.#headBytes,
    );
    this.client = new ClientIdentity(socket);
    this.#handler = new FrameHandler(this);
    this.#reader = new FrameReader(this.#handler);
    this.sender.settings([
      [Setting.maxConcurrentStreams, host.streamsMax],
      [Setting.maxHeaderListSize, host.headerListBytesMax],
    ]);
    this.#handler.restoreWindow();
    // Half a connection is of no use to HTTP/2.
    socket.allowHalfOpen = false;
    socket.on("data", (chunk) => this.#read(chunk));
    socket.on("drain", () => this.#drained());
    socket.on("error", (error) => host.failed(this, error));
    socket.on("close", () => {
      this.#over();
      host.closed(this);
    });
    this.wake();
    socket.resume();
  }

  /**
   * Whether further responses should wait until the client has read earlier ones. The largest stream does not count,
   * because one large read or one unread watch must not block the other calls of its connection.
   */
  get isOverfull(): boolean {
    if (this.#unsentBytes <= UNSENT_BYTES_FAIR) return false;
    this.#meter?.update();
    const limit =
      this.account?.budget.restricts(this.account) === true ? UNSENT_BYTES_FAIR : UNSENT_BYTES_MAX;
    return this.#unsentBytes - this.sender.largestQueueBytes > limit || this.socket.destroyed;
  }

  get #unsentBytes(): number {
    return this.sender.queuedBytes + this.reservedBytes;
  }

  /** Begins the work of a stream when fewer answers wait to be sent, if it is still there. */
  park(stream: Stream, work: () => void): void {
    this.#parked.set(stream, work);
  }

  /** Something was written: it leaves at the end of this turn, with all that comes until then. */
  wake(): void {
    if (this.#isFlushPlanned) return;
    this.#isFlushPlanned = true;
    process.nextTick(() => this.#flush());
  }

  accept(id: number, head: RequestHead | undefined): Stream {
    if (head?.grpc?.encoding === "gzip") this.#reader.pieceBytesMax = COMPRESSED_PIECE_BYTES;
    const stream = this.#host.accept(this, id, head);
    if (head !== undefined && head.bytes > ORDINARY_HEAD_BYTES) {
      stream.headBytes = head.bytes;
      this.#headBytes += head.bytes;
    }
    return stream;
  }

  remove(stream: Stream, mayHear: boolean): void {
    if (stream.isClosed) return;
    stream.isClosed = true;
    this.streams.delete(stream);
    this.#parked.delete(stream);
    this.#headBytes -= stream.headBytes;
    this.sender.forget(stream);
    if (stream.heldBytes > 0) stream.release(stream.heldBytes);
    if (mayHear) this.streams.remember(stream.id);
    stream.closed();
    this.#finishIfDrained();
  }

  pingAnswered(data: Uint8Array): boolean {
    if (data.every((byte) => byte === 0)) return true;
    if (this.#state !== "draining" || !GOAWAY_PING.every((byte, at) => byte === data[at])) return false;
    if (this.#isLastIdKnown) return true;
    this.#isLastIdKnown = true;
    this.streams.lastServedId = this.streams.lastId;
    this.sender.goAway(this.streams.lastId, ErrorCode.noError, NOTHING);
    this.#finishIfDrained();
    return true;
  }

  /** Tells the client to send no more calls; those in flight go on. */
  drain(): void {
    if (this.#state !== "open") return;
    this.#state = "draining";
    // The client may have sent more than has come: its answer to the ping comes after that (RFC 9113 §6.8).
    this.sender.goAway(STREAM_ID_MAX, ErrorCode.noError, utf8Encode("graceful_stop"));
    this.sender.ping(GOAWAY_PING, false);
    this.wake();
  }

  /** To be asked now and then: what is due by time alone. */
  tick(now: number): void {
    if (this.#state === "over") return;
    this.now = now;
    if (!this.#handler.hasSettings && now - this.#startedAt >= SETTINGS_MS) {
      this.#fail(new ConnectionError(ErrorCode.settingsTimeout, "no SETTINGS came"));
      return;
    }
    // Other connections may have freed the budget.
    if (this.#parked.size > 0) this.wake();
    const due = this.keepalive.due(now);
    if (due === "close") this.destroy();
    else if (due === "ping") {
      this.sender.ping(KEEPALIVE_PING, false);
      this.wake();
    }
  }

  destroy(): void {
    this.socket.destroy();
    this.#over();
  }

  #read(chunk: Uint8Array): void {
    if (this.#state === "over") return;
    this.now = performance.now();
    this.keepalive.heard(this.now);
    // What is answered while this is read leaves at its end.
    const wasPlanned = this.#isFlushPlanned;
    this.#isFlushPlanned = true;
    let at: number;
    try {
      at = this.#reader.read(chunk);
      while (at < chunk.length && performance.now() - this.now < READ_SLICE_MS)
        at += this.#reader.read(chunk.subarray(at));
      this.#handler.settle();
    } catch (error) {
      if (error instanceof ConnectionError) this.#fail(error);
      else this.#abort(error);
      return;
    }
    this.#isFlushPlanned = wasPlanned;
    if (!wasPlanned) this.#flush();
    this.#readMs += performance.now() - this.now;
    if (this.#readMs >= READ_SLICE_MS) this.#yield();
    if (at < chunk.length) this.socket.unshift(chunk.subarray(at));
  }

  /** Lets other connections run. libuv would otherwise deliver up to 2 MiB from this one in a single turn. */
  #yield(): void {
    this.#readMs = 0;
    this.#isYielding = true;
    this.socket.pause();
    setImmediate(() => {
      this.#isYielding = false;
      if (!this.#isPaused) this.socket.resume();
    });
  }

  #flush(): void {
    if (this.#state === "over") return;
    const { sender, socket, guard } = this;
    // What is written meanwhile leaves here, too.
    this.#isFlushPlanned = true;
    try {
      do {
        sender.pump();
        sender.output.flush(socket);
        this.#unpark();
      } while (sender.canPump || sender.output.pendingBytes > 0);
    } catch (error) {
      this.#abort(error);
      return;
    }
    this.#isFlushPlanned = false;
    this.#meter?.update();
    if (socket.writableLength === 0) guard.isRead();
    // TLS says later what has left, and only a socket that was full says when it is empty.
    else if (guard.isUnread && socket.writableNeedDrain && !this.#isPaused) {
      this.#isPaused = true;
      socket.pause();
    }
  }

  #drained(): void {
    this.guard.isRead();
    if (this.#isPaused && this.#state !== "over") {
      this.#isPaused = false;
      if (!this.#isYielding) this.socket.resume();
    }
    this.#flush();
  }

  #unpark(): void {
    for (const [stream, work] of this.#parked) {
      if (this.isOverfull) return;
      this.#parked.delete(stream);
      work();
    }
  }

  #finishIfDrained(): void {
    if (this.#state !== "draining" || !this.#isLastIdKnown || this.streams.size > 0) return;
    // Not now: the answer that was the last is being written.
    process.nextTick(() => this.#end());
  }

  /** Sends no GOAWAY, because the exception may have left half a frame in the output. */
  #abort(error: unknown): void {
    this.#host.onBug(error);
    this.destroy();
  }

  #fail(error: ConnectionError): void {
    if (this.#state === "over") return;
    this.sender.goAway(this.streams.lastId, error.code, utf8Encode(error.message));
    this.#host.failed(this, error);
    this.#end();
    this.#linger();
  }

  /** Says no more, and closes. What still comes is read and dropped: closing on unread bytes would take the rest along. */
  #end(): void {
    if (this.#state === "over") return;
    const { socket } = this;
    this.sender.output.flush(socket);
    this.#over();
    socket.resume();
    socket.end(() => this.#linger());
  }

  #linger(): void {
    const { socket } = this;
    if (socket.destroyed) return;
    const linger = setTimeout(() => socket.destroy(), LINGER_MS);
    socket.once("close", () => clearTimeout(linger));
  }

  #over(): void {
    if (this.#state === "over") return;
    this.#state = "over";
    for (const stream of this.streams.values()) {
      this.remove(stream, false);
      stream.lost();
    }
  }
}
