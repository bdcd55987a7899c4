/**
 * One gRPC call with an empty request, on a connection of its own, to a server that nobody vouches for.
 * Source: RFC 9113, gRPC `doc/PROTOCOL-HTTP2.md`.
 *
 * It does not use `node:http2`, which reads the socket itself, and so cannot limit how much a server sends.
 */
import { unescape as percentDecode } from "node:querystring";
import { IoTimeout } from "#lib/io-timeout.ts";
import { type DialOptions, getReadyEvent, openSocket } from "#net/client/dial.ts";
import { type DialTarget, formatHostHeader } from "#net/client/dial-target.ts";
import { HpackDecoder } from "../server/http2/hpack-decoder.ts";
import { HpackEncoder } from "../server/http2/hpack-encoder.ts";
import { ConnectionError, FRAME_HEADER_BYTES, FrameFlag, FrameType, PREFACE } from "../server/http2/http2.ts";
import { PREFIX_BYTES } from "../server/message-reader.ts";

export interface CallOptions extends Pick<DialOptions, "resolver" | "tls"> {
  /** The limit for each of connecting, the TLS handshake and the whole response. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

export type CallOutcome =
  | { readonly type: "response"; readonly message: Uint8Array }
  /** The call has failed with this gRPC status. */
  | { readonly type: "error"; readonly code: number; readonly text: string }
  /** The server has sent something other than gRPC, or too much. */
  | { readonly type: "garbage" }
  /** The server has accepted the connection, and has not answered in time. */
  | { readonly type: "mute" }
  /** The connection has failed, or has ended before the answer. An abort counts as a failure to connect. */
  | { readonly type: "lost"; readonly wasConnected: boolean; readonly cause?: unknown };

/** For all that the server sends. This is less than HTTP/2's first window, so the call needs no flow control. */
const RECEIVE_BYTES_MAX = 16 * 1024;
/** How long the server may take to close its side. */
const CLOSE_MS = 250;
const STREAM = 1;
const EMPTY = new Uint8Array(0);
const GARBAGE: CallOutcome = { type: "garbage" };

/**
 * Never rejects, and resolves when the connection is closed.
 * @param metadata Alternating names and values.
 */
export function callOnce(
  target: DialTarget,
  path: string,
  metadata: readonly string[],
  { timeoutMs, signal, resolver, tls }: CallOptions,
): Promise<CallOutcome> {
  const { promise, resolve } = Promise.withResolvers<CallOutcome>();
  const socket = openSocket(target, { resolver, tls: () => ({ ...tls?.(), ALPNProtocols: ["h2"] }) });
  const reader = new ResponseReader(() => socket.write(frame(FrameType.settings, FrameFlag.ack, 0)));
  let wasConnected = false;
  let outcome: CallOutcome | undefined;
  const stop = (reason: CallOutcome): void => {
    outcome ??= reason;
    socket.destroy();
  };
  const giveUp = (): void => stop({ type: "lost", wasConnected: false });
  let timer = new IoTimeout(timeoutMs, () => (wasConnected ? stop({ type: "mute" }) : giveUp()));
  signal.addEventListener("abort", giveUp);
  if (signal.aborted) giveUp();

  socket.once("connect", () => {
    wasConnected = true;
    timer.refresh();
  });
  socket.once(getReadyEvent(target), () => {
    timer.refresh();
    socket.write(encodeRequest(target, path, metadata));
  });
  socket.on("data", (chunk: Buffer) => {
    if (socket.bytesRead > RECEIVE_BYTES_MAX) return stop(GARBAGE);
    if (outcome !== undefined) return;
    outcome = reader.read(chunk);
    if (outcome === undefined) return;
    // Go on reading until the server closes, because unread data would turn our close into a reset, which etcd logs.
    socket.end();
    timer.clear();
    timer = new IoTimeout(CLOSE_MS, giveUp);
  });
  socket.on("error", (cause) => stop({ type: "lost", wasConnected, cause }));
  socket.once("close", () => {
    timer.clear();
    signal.removeEventListener("abort", giveUp);
    resolve(outcome ?? { type: "lost", wasConnected });
  });
  return promise;
}

function encodeRequest(target: DialTarget, path: string, metadata: readonly string[]): Buffer {
  const headers = Object.entries({
    ":method": "POST",
    ":scheme": target.secure ? "https" : "http",
    ":authority": formatHostHeader(target),
    ":path": path,
    te: "trailers",
    "content-type": "application/grpc",
    "user-agent": "quorate",
  }).flat();
  const block = new HpackEncoder().encode([...headers, ...metadata]);
  return Buffer.concat([
    Buffer.from(PREFACE),
    frame(FrameType.settings, 0, 0),
    frame(FrameType.headers, FrameFlag.endHeaders, STREAM, block),
    frame(FrameType.data, FrameFlag.endStream, STREAM, new Uint8Array(PREFIX_BYTES)),
  ]);
}

function frame(type: number, flags: number, stream: number, payload: Uint8Array = EMPTY): Buffer {
  const header = Buffer.from([0, 0, 0, type, flags, 0, 0, 0, stream]);
  header.writeUIntBE(payload.length, 0, 3);
  return Buffer.concat([header, payload]);
}

class ResponseReader {
  readonly #onSettings: () => void;
  readonly #decoder = new HpackDecoder(RECEIVE_BYTES_MAX);
  readonly #headers = new Map<string, string>();
  readonly #block: Buffer[] = [];
  readonly #body: Buffer[] = [];
  #unread = Buffer.alloc(0);
  #hasSettings = false;
  #isLastBlock = false;

  constructor(onSettings: () => void) {
    this.#onSettings = onSettings;
  }

  /** Returns undefined until the call is over. */
  read(chunk: Buffer): CallOutcome | undefined {
    this.#unread = Buffer.concat([this.#unread, chunk]);
    for (let bytes = this.#unread; bytes.length > 3; bytes = this.#unread) {
      const type = bytes.readUInt8(3);
      if (!this.#hasSettings && type !== FrameType.settings) return GARBAGE;
      const end = FRAME_HEADER_BYTES + bytes.readUIntBE(0, 3);
      if (end > bytes.length) break;
      this.#unread = bytes.subarray(end);
      const outcome = this.#onFrame(type, bytes.readUInt8(4), bytes.subarray(FRAME_HEADER_BYTES, end));
      if (outcome !== undefined) return outcome;
    }
    return undefined;
  }

  /** After a GOAWAY, the server either still answers or closes. */
  #onFrame(type: number, flags: number, payload: Buffer): CallOutcome | undefined {
    if (type === FrameType.rstStream) return { type: "lost", wasConnected: true };
    if (!this.#hasSettings) this.#onSettings();
    this.#hasSettings = true;
    const content =
      flags & FrameFlag.padded ? payload.subarray(1, payload.length - (payload[0] ?? 0)) : payload;
    if (type === FrameType.data) {
      this.#body.push(content);
      // gRPC ends with trailers.
      return flags & FrameFlag.endStream ? GARBAGE : undefined;
    }
    if (type === FrameType.headers) this.#isLastBlock = (flags & FrameFlag.endStream) !== 0;
    else if (type !== FrameType.continuation) return undefined;
    this.#block.push(content.subarray(flags & FrameFlag.priority ? 5 : 0));
    if ((flags & FrameFlag.endHeaders) === 0) return undefined;
    try {
      this.#decoder.decode(Buffer.concat(this.#block.splice(0)), (name, value) =>
        this.#headers.set(name, value),
      );
    } catch (error) {
      if (error instanceof ConnectionError) return GARBAGE;
      throw error;
    }
    if (this.#headers.get(":status") !== "200") return GARBAGE;
    return this.#isLastBlock ? this.#finish() : undefined;
  }

  #finish(): CallOutcome {
    const status = this.#headers.get("grpc-status");
    if (status === undefined) return GARBAGE;
    if (status !== "0")
      return {
        type: "error",
        code: Number(status),
        text: percentDecode(this.#headers.get("grpc-message") ?? ""),
      };
    const body = Buffer.concat(this.#body);
    const isOneMessage =
      body.length >= PREFIX_BYTES && body[0] === 0 && body.readUInt32BE(1) === body.length - PREFIX_BYTES;
    return isOneMessage ? { type: "response", message: body.subarray(PREFIX_BYTES) } : GARBAGE;
  }
}
