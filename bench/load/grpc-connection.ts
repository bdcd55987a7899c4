/**
 * A minimal gRPC client that keeps the load generator from becoming the bottleneck. It has no compression, and
 * indexes headers like grpc-go. It trusts the server, so use it only for benchmarks.
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectTls, TLSSocket } from "node:tls";
import { HpackDecoder } from "#etcd-api/server/http2/hpack-decoder.ts";
import {
  FRAME_HEADER_BYTES,
  FrameFlag,
  FrameType,
  INITIAL_WINDOW,
  PREFACE,
  Setting,
  WINDOW_MAX,
} from "#etcd-api/server/http2/http2.ts";
import { EnvironmentError } from "#lib/errors.ts";

/** The bytes received before a WINDOW_UPDATE is sent. */
const REPLENISH_BYTES = 2 ** 29;
/** The first entry of the dynamic table (RFC 7541 §2.3.3). */
const FIRST_DYNAMIC = 62;
/** Compression flag and length. */
const MESSAGE_HEAD_BYTES = 5;
const OUTPUT_BYTES = 2 ** 16;
/** Every server accepts frames of this size (RFC 9113 §4.2). */
const FRAME_BYTES_MAX = 2 ** 14;
/** `:method: POST` and the two values of `:scheme`, as indexes of the static table (RFC 7541, appendix A). */
const STATIC = { post: 0x83, http: 0x86, https: 0x87 };

export interface Listener {
  /** @param message A view that is valid only during the call. */
  readonly onMessage?: (message: Uint8Array) => void;
  /** Called for each DATA frame. Without `onMessage`, the frames are not assembled. */
  readonly onData?: (bytes: number) => void;
  /** @param status `grpc-status`, or undefined if the stream was reset. */
  readonly onEnd: (status: string | undefined, text: string) => void;
}

export interface LoadStream {
  readonly id: number;
  readonly listener: Listener;
  window: number;
  /** The frames of an incomplete message, and the number of bytes that it still lacks at least. */
  parts: Buffer[];
  missing: number;
}

export class GrpcConnection {
  readonly #socket: Socket;
  readonly #streams = new Map<number, LoadStream>();
  readonly #decoder = new HpackDecoder(2 ** 16);
  /** Decoded header blocks, valid until the dynamic table changes. */
  readonly #blocks = new Map<string, readonly string[]>();
  #generation = 0;
  readonly #headers = new Map<string, number>();
  /** The last header block, if it added nothing to the dynamic table. */
  #lastHead: { readonly path: string; readonly block: Buffer } | undefined;
  readonly #authority: string;
  readonly #token: string | undefined;
  #nextId = 1;
  #window = INITIAL_WINDOW;
  #streamWindow = INITIAL_WINDOW;
  #unacknowledged = 0;
  #input: Buffer | undefined;
  #output = Buffer.allocUnsafe(OUTPUT_BYTES);
  #length = 0;
  /** DATA frames that wait for flow-control credit, in order. */
  readonly #held: { readonly stream: LoadStream; readonly payload: Buffer; readonly flags: number }[] = [];

  constructor(socket: Socket, authority: string, token?: string) {
    this.#socket = socket;
    this.#authority = authority;
    this.#token = token;
    socket.setNoDelay(true);
    socket.on("data", (chunk: Buffer) => this.#read(chunk));
    socket.on("error", (error) => this.#fail(error.message));
    socket.on("close", () => this.#fail("the server has closed the connection"));
    this.#put(Buffer.from(PREFACE, "latin1"));
    const settings = Buffer.alloc(6);
    settings.writeUInt16BE(Setting.initialWindowSize, 0);
    settings.writeUInt32BE(WINDOW_MAX, 2);
    this.#writeFrame(FrameType.settings, 0, 0, settings);
    this.#sendWindowUpdate(WINDOW_MAX - INITIAL_WINDOW);
  }

  /** @param token The result of `Authenticate`, which is then sent with every call. */
  static async open(url: string, token?: string): Promise<GrpcConnection> {
    const parsed = new URL(url);
    const address = { host: parsed.hostname, port: Number(parsed.port) };
    const isSecure = parsed.protocol === "https:";
    const socket = isSecure ? connectTls({ ...address, ALPNProtocols: ["h2"] }) : connect(address);
    await once(socket, isSecure ? "secureConnect" : "connect");
    return new GrpcConnection(socket, parsed.host, token);
  }

  open(path: string, listener: Listener): LoadStream {
    const stream = { id: this.#nextId, listener, window: this.#streamWindow, parts: [], missing: 0 };
    this.#nextId += 2;
    this.#streams.set(stream.id, stream);
    this.#writeFrame(FrameType.headers, FrameFlag.endHeaders, stream.id, this.#encodeHeaders(path));
    return stream;
  }

  send(stream: LoadStream, message: Uint8Array, isLast: boolean): void {
    const bytes = message.length + MESSAGE_HEAD_BYTES;
    if (this.#held.length > 0 || bytes > Math.min(this.#window, stream.window, FRAME_BYTES_MAX)) {
      this.#hold(stream, message, isLast);
      this.#sendHeld();
      return;
    }
    this.#window -= bytes;
    stream.window -= bytes;
    const at = this.#reserve(FRAME_HEADER_BYTES + bytes);
    this.#writeFrameHead(at, bytes, FrameType.data, isLast ? FrameFlag.endStream : 0, stream.id);
    this.#output[at + FRAME_HEADER_BYTES] = 0;
    this.#output.writeUInt32BE(message.length, at + FRAME_HEADER_BYTES + 1);
    this.#output.set(message, at + FRAME_HEADER_BYTES + MESSAGE_HEAD_BYTES);
  }

  call(path: string, message: Uint8Array, listener: Listener): void {
    this.send(this.open(path, listener), message, true);
  }

  close(): void {
    this.#socket.removeAllListeners("close");
    this.#socket.destroy();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #encodeHeaders(path: string): Buffer {
    if (this.#lastHead?.path === path) return this.#lastHead.block;
    const entries = this.#headers.size;
    const parts = [Buffer.of(STATIC.post, this.#socket instanceof TLSSocket ? STATIC.https : STATIC.http)];
    const list = [
      [4, ":path", path],
      [1, ":authority", this.#authority],
      [31, "content-type", "application/grpc"],
    ] as const;
    for (const [index, name, value] of [
      ...list,
      [0, "te", "trailers"],
      [58, "user-agent", "bench"],
      [0, "token", this.#token],
    ] as const) {
      if (value === undefined) continue;
      const key = `${name}\n${value}`;
      const entry = this.#headers.get(key);
      if (entry !== undefined) {
        parts.push(Buffer.of(0x80 | (FIRST_DYNAMIC + this.#headers.size - 1 - entry)));
        continue;
      }
      this.#headers.set(key, this.#headers.size);
      const text = Buffer.from(value, "latin1");
      if (index > 0) parts.push(Buffer.of(0x40 | index, text.length), text);
      else
        parts.push(Buffer.of(0x40, name.length), Buffer.from(name, "latin1"), Buffer.of(text.length), text);
    }
    const block = Buffer.concat(parts);
    this.#lastHead = entries === this.#headers.size ? { path, block } : undefined;
    return block;
  }

  #reserve(bytes: number): number {
    if (this.#length === 0) process.nextTick(() => this.#flush());
    if (this.#length + bytes > this.#output.length) {
      const larger = Buffer.allocUnsafe(Math.max(2 * this.#output.length, this.#length + bytes));
      this.#output.copy(larger, 0, 0, this.#length);
      this.#output = larger;
    }
    const at = this.#length;
    this.#length += bytes;
    return at;
  }

  #flush(): void {
    if (this.#length === 0 || this.#socket.destroyed) return;
    this.#socket.write(this.#output.subarray(0, this.#length));
    // Node may still be using the buffer.
    if (this.#socket.writableLength > 0) this.#output = Buffer.allocUnsafe(OUTPUT_BYTES);
    this.#length = 0;
  }

  #put(bytes: Uint8Array): void {
    this.#output.set(bytes, this.#reserve(bytes.length));
  }

  #writeFrameHead(at: number, length: number, type: number, flags: number, id: number): void {
    const output = this.#output;
    output.writeUIntBE(length, at, 3);
    output[at + 3] = type;
    output[at + 4] = flags;
    output.writeUInt32BE(id, at + 5);
  }

  #writeFrame(type: number, flags: number, id: number, payload: Uint8Array): void {
    const at = this.#reserve(FRAME_HEADER_BYTES + payload.length);
    this.#writeFrameHead(at, payload.length, type, flags, id);
    this.#output.set(payload, at + FRAME_HEADER_BYTES);
  }

  #sendWindowUpdate(bytes: number): void {
    const payload = Buffer.alloc(4);
    payload.writeUInt32BE(bytes);
    this.#writeFrame(FrameType.windowUpdate, 0, 0, payload);
  }

  #read(chunk: Buffer): void {
    const bytes = this.#input === undefined ? chunk : Buffer.concat([this.#input, chunk]);
    let at = 0;
    while (bytes.length - at >= FRAME_HEADER_BYTES) {
      const length = bytes.readUIntBE(at, 3);
      const end = at + FRAME_HEADER_BYTES + length;
      if (end > bytes.length) break;
      const payload = bytes.subarray(at + FRAME_HEADER_BYTES, end);
      this.#onFrame(bytes[at + 3] ?? 0, bytes[at + 4] ?? 0, bytes.readUInt32BE(at + 5), payload);
      at = end;
    }
    this.#input = at === bytes.length ? undefined : bytes.subarray(at);
  }

  #onFrame(type: number, flags: number, id: number, payload: Buffer): void {
    const stream = this.#streams.get(id);
    switch (type) {
      case FrameType.data:
        this.#unacknowledged += payload.length;
        if (this.#unacknowledged > REPLENISH_BYTES) {
          this.#sendWindowUpdate(this.#unacknowledged);
          this.#unacknowledged = 0;
        }
        if (stream !== undefined) deliver(stream, payload);
        break;
      case FrameType.headers:
        this.#onHeaders(stream, flags, payload);
        break;
      case FrameType.rstStream:
        this.#streams.delete(id);
        stream?.listener.onEnd(undefined, `stream reset (${payload.readUInt32BE(0)})`);
        break;
      case FrameType.settings:
        if ((flags & FrameFlag.ack) !== 0) break;
        for (let at = 0; at < payload.length; at += 6) {
          if (payload.readUInt16BE(at) === Setting.initialWindowSize)
            this.#resizeStreamWindows(payload.readUInt32BE(at + 2));
        }
        this.#writeFrame(FrameType.settings, FrameFlag.ack, 0, Buffer.alloc(0));
        this.#sendHeld();
        break;
      case FrameType.ping:
        if ((flags & FrameFlag.ack) === 0) this.#writeFrame(FrameType.ping, FrameFlag.ack, 0, payload);
        break;
      case FrameType.windowUpdate:
        if (id === 0) this.#window += payload.readUInt32BE(0);
        else if (stream !== undefined) stream.window += payload.readUInt32BE(0);
        this.#sendHeld();
        break;
      case FrameType.goAway:
        this.#fail(`GOAWAY: ${payload.subarray(8).toString("latin1")}`);
        break;
      default:
    }
  }

  /** The setting also applies to the streams that are already open (RFC 9113 §6.9.2). */
  #resizeStreamWindows(bytes: number): void {
    for (const stream of this.#streams.values()) stream.window += bytes - this.#streamWindow;
    this.#streamWindow = bytes;
  }

  #hold(stream: LoadStream, message: Uint8Array, isLast: boolean): void {
    const bytes = Buffer.concat([Buffer.alloc(MESSAGE_HEAD_BYTES), message]);
    bytes.writeUInt32BE(message.length, 1);
    for (let at = 0; at < bytes.length; at += FRAME_BYTES_MAX) {
      const end = at + FRAME_BYTES_MAX;
      const flags = isLast && end >= bytes.length ? FrameFlag.endStream : 0;
      this.#held.push({ stream, payload: bytes.subarray(at, end), flags });
    }
  }

  #sendHeld(): void {
    for (let frame = this.#held[0]; frame !== undefined; frame = this.#held[0]) {
      const { stream, payload, flags } = frame;
      // A call that the server has ended gets no more credit.
      if (this.#streams.has(stream.id)) {
        if (payload.length > Math.min(this.#window, stream.window)) return;
        this.#window -= payload.length;
        stream.window -= payload.length;
        this.#writeFrame(FrameType.data, flags, stream.id, payload);
      }
      this.#held.shift();
    }
  }

  #onHeaders(stream: LoadStream | undefined, flags: number, block: Buffer): void {
    const key = block.toString("latin1");
    let headers = this.#blocks.get(key);
    if (headers === undefined) {
      headers = this.#decoder.decode(block) ?? [];
      // A block that changes the table cannot be cached.
      if (this.#decoder.generation === this.#generation) this.#blocks.set(key, headers);
      else this.#blocks.clear();
      this.#generation = this.#decoder.generation;
    }
    if ((flags & FrameFlag.endStream) === 0 || stream === undefined) return;
    this.#streams.delete(stream.id);
    const getHeader = (name: string): string | undefined => headers[headers.indexOf(name) + 1];
    stream.listener.onEnd(
      getHeader("grpc-status"),
      headers.includes("grpc-message") ? (getHeader("grpc-message") ?? "") : "",
    );
  }

  #fail(reason: string): void {
    for (const stream of this.#streams.values()) stream.listener.onEnd(undefined, reason);
    this.#streams.clear();
  }
}

function deliver(stream: LoadStream, payload: Buffer): void {
  const { onData, onMessage } = stream.listener;
  onData?.(payload.length);
  if (onMessage === undefined) return;
  stream.missing -= payload.length;
  if (stream.missing > 0) {
    stream.parts.push(payload);
    return;
  }
  const bytes = stream.parts.length === 0 ? payload : Buffer.concat([...stream.parts, payload]);
  let at = 0;
  while (bytes.length - at >= MESSAGE_HEAD_BYTES) {
    const end = at + MESSAGE_HEAD_BYTES + bytes.readUInt32BE(at + 1);
    stream.missing = end - bytes.length;
    if (end > bytes.length) break;
    onMessage(bytes.subarray(at + MESSAGE_HEAD_BYTES, end));
    at = end;
  }
  stream.parts = at === bytes.length ? [] : [bytes.subarray(at)];
}

/** Makes one call. @throws EnvironmentError if it fails. */
export async function callOnce(
  connection: GrpcConnection,
  path: string,
  message: Uint8Array,
): Promise<Uint8Array> {
  let response: Uint8Array = new Uint8Array(0);
  await callUnread(connection, path, message, { onMessage: (bytes) => (response = bytes.slice()) });
  return response;
}

/** Like `callOnce`, but spends no time on a large response unless `listener` asks for it. */
export function callUnread(
  connection: GrpcConnection,
  path: string,
  message: Uint8Array,
  listener: Omit<Listener, "onEnd"> = {},
): Promise<void> {
  return new Promise((resolve, reject) => {
    connection.call(path, message, {
      ...listener,
      onEnd: (status, text) => {
        if (status === "0") resolve();
        else reject(new EnvironmentError("benchmark_failed", `${path}: status ${status}: ${text}`));
      },
    });
  });
}
