/**
 * The sending end of a stream (etcd `rafthttp/stream.go` streamWriter), which is the open response to a peer's request.
 * Under backpressure, messages wait in a bounded queue.
 */

import type { ServerResponse } from "node:http";
import { Writer } from "#etcd-api/proto/wire.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { messageSize } from "#raft/codecs/raftpb.ts";
import type { Message } from "#raft/message.ts";
import { createDebouncedLog, type DebouncedLog } from "../debounced-log.ts";
import { type PeerLink } from "../peer-link.ts";
import { MessageEncoder } from "./message-stream.ts";
import { MsgAppEncoder } from "./msgapp-stream.ts";
import type { StreamEncoder, StreamType } from "./stream-codec.ts";

/** The same limit as etcd's. Messages beyond it are dropped. */
const QUEUE_MESSAGES_MAX = 4_096;
/** Several times the amount that Raft's flow control allows. Messages beyond it are dropped. */
const QUEUE_BYTES_MAX = 64 * 1024 * 1024;
/** Messages are queued while this many encoded bytes have not reached the kernel. */
const WINDOW_BYTES = 1024 * 1024;

/** The names in etcd's log. */
export const STREAM_NAMES: Readonly<Record<StreamType, string>> = {
  message: "stream Message",
  msgapp: "stream MsgApp v2",
};

interface QueuedMessage {
  readonly message: Message;
  readonly bytes: number;
}

/** One response, from its attachment until it is closed or replaced. */
interface AttachedStream {
  readonly response: ServerResponse;
  readonly encoder: StreamEncoder;
  /** The messages encoded since the last flush, and their count. */
  readonly out: Writer;
  pending: number;
  /** Written bytes that the kernel has not accepted yet. */
  inFlight: number;
  /**
   * The calls of `keepAlive` since a write last made progress. We count calls instead of reading a clock, so that a
   * pause of this process does not look like a stalled peer.
   */
  stalledBeats: number;
}

export class StreamWriter {
  readonly #link: PeerLink;
  readonly #type: StreamType;
  readonly #log: DebouncedLog;
  #attached: AttachedStream | undefined = undefined;
  #waiting: QueuedMessage[] = [];
  #waitingBytes = 0;

  constructor(link: PeerLink, type: StreamType) {
    this.#link = link;
    this.#type = type;
    this.#log = createDebouncedLog(link.context.logger);
  }

  get isAttached(): boolean {
    return this.#attached !== undefined;
  }

  /** Replaces the current response. The new one's headers must have been sent. */
  attach(response: ServerResponse): void {
    // A request that uses HTTP pipelining has no socket yet. Real members never request a stream that way.
    if (response.socket === null) {
      response.destroy();
      return;
    }
    const wasAttached = this.#attached !== undefined;
    if (this.#detach()) this.#link.context.sink.reportUnreachable(this.#link.id);
    const encoder = this.#type === "message" ? new MessageEncoder() : new MsgAppEncoder();
    const attached: AttachedStream = {
      response,
      encoder,
      out: new Writer(),
      pending: 0,
      inFlight: 0,
      stalledBeats: 0,
    };
    this.#attached = attached;
    response.on("close", () => this.#onConnectionLost(attached, "write", "the connection was closed"));
    response.on("error", (error) => this.#onConnectionLost(attached, "write", error.message));
    if (wasAttached) this.#log("warn", "closed TCP streaming connection with remote peer", this.#logFields);
    this.#log("info", MSG.streamEstablished, this.#logFields);
    this.#link.activate();
  }

  /** Sends a message, or returns false if it had to be dropped. Messages are buffered until `flush`. */
  send(m: Message): boolean {
    const attached = this.#attached;
    if (attached === undefined) return false;
    if (attached.inFlight + attached.out.length < WINDOW_BYTES && this.#waiting.length === 0) {
      attached.encoder.encode(m, attached.out);
      attached.pending += 1;
      return true;
    }
    const bytes = messageSize(m);
    if (this.#waiting.length >= QUEUE_MESSAGES_MAX || this.#waitingBytes + bytes > QUEUE_BYTES_MAX)
      return false;
    this.#waiting.push({ message: m, bytes });
    this.#waitingBytes += bytes;
    return true;
  }

  /** Sends the buffered messages in one write. */
  flush(): void {
    const attached = this.#attached;
    if (attached === undefined || attached.pending === 0) return;
    const count = attached.pending;
    const startedAt = performance.now();
    attached.pending = 0;
    this.#write(attached);
    if (this.#type === "message") return;
    const each = (performance.now() - startedAt) / count;
    for (let i = 0; i < count; i += 1) this.#link.followerStats?.recordSuccess(each);
  }

  /** Sends a keep-alive frame or detects a stalled write. Call it every `intervalMs`. */
  keepAlive(intervalMs: number): void {
    const attached = this.#attached;
    if (attached === undefined) return;
    if (attached.inFlight === 0) {
      attached.encoder.heartbeat(attached.out);
      this.#write(attached);
      return;
    }
    const stalledMs = attached.stalledBeats * intervalMs;
    attached.stalledBeats += 1;
    if (stalledMs >= this.#link.context.writeTimeoutMs) {
      this.#onConnectionLost(
        attached,
        "heartbeat",
        `the peer read no data for ${this.#link.context.writeTimeoutMs} ms`,
      );
    }
  }

  close(): void {
    this.#detach();
  }

  #write(attached: AttachedStream): void {
    const { response, out } = attached;
    const { length } = out;
    const bytes = response.chunkedEncoding ? encodeHttpChunk(out.view()) : out.finish();
    attached.inFlight += length;
    // `response.write` would send each chunk in four pieces, and only in the next tick.
    response.socket?.write(bytes, (error) => {
      // A failed write needs no handling here, because the response then closes.
      if (error !== null && error !== undefined) return;
      attached.inFlight -= length;
      attached.stalledBeats = 0;
      this.#link.counters.sentBytes += length;
      if (attached === this.#attached) this.#drain(attached);
    });
  }

  #drain(attached: AttachedStream): void {
    if (this.#waiting.length === 0 || attached.inFlight >= WINDOW_BYTES) return;
    let bytes = 0;
    let count = 0;
    for (const waiting of this.#waiting) {
      if (bytes >= WINDOW_BYTES) break;
      attached.encoder.encode(waiting.message, attached.out);
      bytes += waiting.bytes;
      count += 1;
    }
    attached.pending += count;
    this.#waiting.splice(0, count);
    this.#waitingBytes -= bytes;
    this.flush();
  }

  #onConnectionLost(attached: AttachedStream, action: string, reason: string): void {
    if (attached !== this.#attached) return;
    if (this.#detach()) this.#link.context.sink.reportUnreachable(this.#link.id);
    this.#link.deactivate(action, STREAM_NAMES[this.#type], reason);
    this.#link.counters.sentFailures += 1;
    this.#log("warn", MSG.streamLost, this.#logFields);
  }

  /** Closes the current response. Returns true if unsent messages were lost. */
  #detach(): boolean {
    const attached = this.#attached;
    if (attached === undefined) return false;
    this.#attached = undefined;
    const hasLosses = this.#waiting.length > 0 || attached.inFlight > 0 || attached.pending > 0;
    this.#waiting = [];
    this.#waitingBytes = 0;
    attached.response.destroy();
    return hasLosses;
  }

  get #logFields(): LogFields {
    return { "stream-writer-type": STREAM_NAMES[this.#type], ...this.#link.about };
  }
}

/** Frames data as one chunk of an HTTP/1.1 body (RFC 9112 §7.1). */
function encodeHttpChunk(data: Uint8Array): Buffer {
  const head = `${data.length.toString(16)}\r\n`;
  const chunk = Buffer.allocUnsafe(head.length + data.length + 2);
  chunk.write(head, "latin1");
  chunk.set(data, head.length);
  chunk[chunk.length - 2] = 0x0d;
  chunk[chunk.length - 1] = 0x0a;
  return chunk;
}
