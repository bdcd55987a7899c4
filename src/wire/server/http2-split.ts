/**
 * Routes an HTTP/2 connection to either the gRPC server or the HTTP server, depending on its first request. Clients do
 * not mix the two on one connection.
 *
 * Some clients wait for the server's SETTINGS before they send a request. Such a client gets an empty SETTINGS frame,
 * which the chosen server later updates (RFC 9113 §3.4, §6.5). The HTTP server must not see the acknowledgement of that
 * frame, so it is cut out of the input. If the acknowledgement has not arrived yet, the connection goes to the gRPC
 * server instead, which ignores it and can also serve plain requests.
 */

import type { Socket } from "node:net";
import { IoTimeout } from "#lib/io-timeout.ts";
import { getBudgetAccount } from "#lib/limits/slow-client-budget.ts";
import { HeadCache } from "../grpc/http2/head-cache.ts";
import { HeaderBlock } from "../grpc/http2/header-block.ts";
import {
  ConnectionError,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameFlag,
  FrameType,
  Http2ErrorCode,
  PREFACE,
} from "../grpc/http2/http2.ts";
import { clearCookies, hasTooManyCookies } from "./clear-cookies.ts";

/**
 * A client that sends more than this before its first request goes to the HTTP server, which enforces its own limits.
 */
const SEEN_BYTES_MAX = 262_144;
const HEADER_LIST_BYTES_MAX = 65_536;
/** A client that sends no request this long after the preface is assumed to wait for SETTINGS. */
const SETTINGS_DELAY_MS = 20;
const EMPTY_SETTINGS: Uint8Array = Uint8Array.of(0, 0, 0, FrameType.settings, 0, 0, 0, 0, 0);
/** GOAWAY with NO_ERROR and last stream ID 0. */
const GOAWAY: Uint8Array = Uint8Array.of(0, 0, 8, FrameType.goAway, 0, ...new Uint8Array(12));

export interface SplitOptions {
  /** This server must also handle requests other than gRPC. */
  readonly grpc: (socket: Socket) => void;
  readonly http: (socket: Socket) => void;
  /** A client that sends no request within this time is disconnected. */
  readonly headersMs: number;
  /** Tells a browser to delete its cookies if its first request has too many. */
  readonly clearsCookies?: boolean;
}

export class Http2Splitter {
  readonly #options: SplitOptions;
  readonly #unrouted = new Set<() => void>();
  #isClosing = false;

  constructor(options: SplitOptions) {
    this.#options = options;
  }

  /** Takes over an unread connection. */
  serve(socket: Socket): void {
    const disconnect = route(socket, this.#options, () => this.#unrouted.delete(disconnect));
    if (this.#isClosing) disconnect();
    else this.#unrouted.add(disconnect);
  }

  /** Disconnects the clients that have not sent a request. */
  close(): void {
    this.#isClosing = true;
    for (const disconnect of this.#unrouted) disconnect();
  }
}

/**
 * Reads the connection's first request, and passes the connection to the right server.
 * @returns a function that closes the connection while it is still unrouted.
 */
function route(socket: Socket, options: SplitOptions, onDecided: () => void): () => void {
  const { grpc, http, headersMs, clearsCookies = false } = options;
  const first = new FirstRequest(clearsCookies);
  const meter = getBudgetAccount(socket)?.addMeter(() => socket.bytesRead);
  let isSettingsSent = false;
  const cleanUp = (): void => {
    timer.clear();
    clearTimeout(settingsTimer);
    socket.off("data", onData).off("end", drop).off("error", drop).off("close", cleanUp);
    meter?.close();
    onDecided();
  };
  const drop = (): void => {
    socket.destroy();
  };
  const disconnect = (): void => {
    cleanUp();
    socket.on("error", drop);
    socket.end(isSettingsSent ? GOAWAY : Buffer.concat([EMPTY_SETTINGS, GOAWAY]), drop);
  };
  const onData = (chunk: Buffer): void => {
    const kind = first.add(chunk, isSettingsSent);
    if (kind === "more") return;
    if (kind === "begun") {
      settingsTimer ??= setTimeout(() => {
        isSettingsSent = true;
        socket.write(EMPTY_SETTINGS);
      }, SETTINGS_DELAY_MS);
      return;
    }
    cleanUp();
    socket.pause();
    socket.unshift(first.getBytesToReplay());
    const isAcknowledged = !isSettingsSent || first.isAcknowledged;
    if (kind === "cookies") clearCookies(socket, headersMs);
    else (kind === "http" && isAcknowledged ? http : grpc)(socket);
  };
  let settingsTimer: NodeJS.Timeout | undefined;
  const timer = new IoTimeout(headersMs, disconnect);
  socket.on("data", onData).on("end", drop).on("error", drop).on("close", cleanUp);
  socket.resume();
  return disconnect;
}

/** `cookies` is a request that has too many cookies. */
type RequestKind = "grpc" | "http" | "cookies";
/** `more` and `begun` both need more input. With `begun`, the client may be waiting for our SETTINGS. */
type Kind = "more" | "begun" | RequestKind;

/** Parses frames up to the headers of the first request. */
class FirstRequest {
  /** Grows by doubling, so that input in single bytes is not copied again for each byte. */
  #buffer: Buffer = Buffer.alloc(0);
  /** The filled part of the buffer. */
  #seen: Buffer = this.#buffer;
  /** The offset of the next frame. */
  #at: number = PREFACE.length;
  readonly #block = new HeaderBlock();
  /** The offset of the frame that acknowledges our SETTINGS. */
  #acknowledgedAt: number | undefined;
  #kind: RequestKind | undefined;
  readonly #checksCookies: boolean;

  constructor(checksCookies: boolean) {
    this.#checksCookies = checksCookies;
  }

  add(chunk: Buffer, isSettingsSent: boolean): Kind {
    const length = this.#seen.length + chunk.length;
    if (length > this.#buffer.length)
      this.#buffer = Buffer.concat([this.#seen], Math.max(length, this.#buffer.length * 2));
    this.#buffer.set(chunk, this.#seen.length);
    this.#seen = this.#buffer.subarray(0, length);
    try {
      this.#read(isSettingsSent);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      // The HTTP server reports the error to the client.
      return "http";
    }
    if (this.#kind !== undefined) return this.#kind;
    if (this.#seen.length > SEEN_BYTES_MAX) return "http";
    return this.#seen.length >= PREFACE.length + FRAME_HEADER_BYTES ? "begun" : "more";
  }

  get isAcknowledged(): boolean {
    return this.#acknowledgedAt !== undefined;
  }

  /** All received bytes, except the acknowledgement of our own SETTINGS. */
  getBytesToReplay(): Buffer {
    const at = this.#acknowledgedAt;
    if (at === undefined) return this.#seen;
    return Buffer.concat([this.#seen.subarray(0, at), this.#seen.subarray(at + FRAME_HEADER_BYTES)]);
  }

  #read(isSettingsSent: boolean): void {
    const seen = this.#seen;
    while (this.#at + FRAME_HEADER_BYTES <= seen.length) {
      const length = seen.readUIntBE(this.#at, 3);
      if (length > FRAME_BYTES_MAX)
        throw new ConnectionError(Http2ErrorCode.frameSizeError, "a frame is too long");
      const end = this.#at + FRAME_HEADER_BYTES + length;
      if (end > seen.length) return;
      const type = seen[this.#at + 3] ?? 0;
      const flags = seen[this.#at + 4] ?? 0;
      const streamId = seen.readUInt32BE(this.#at + 5) & 0x7fff_ffff;
      const payload = seen.subarray(this.#at + FRAME_HEADER_BYTES, end);
      if (type === FrameType.settings && (flags & FrameFlag.ack) !== 0 && isSettingsSent)
        this.#acknowledgedAt ??= this.#at;
      this.#at = end;
      if (this.#kind === undefined) this.#handleFrame(type, flags, streamId, payload);
    }
  }

  #handleFrame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    let block: Uint8Array | undefined;
    if (type === FrameType.headers && this.#block.isOpen)
      throw new ConnectionError(Http2ErrorCode.protocolError, "HEADERS inside a header block");
    if (type === FrameType.headers) block = this.#block.begin(flags, streamId, payload);
    else if (type === FrameType.continuation) block = this.#block.continue(flags, streamId, payload);
    else if (!BEFORE_REQUESTS.has(type)) this.#kind = "http";
    const fragment = type === FrameType.headers ? (block ?? this.#block.firstFragment) : undefined;
    if (this.#checksCookies && fragment !== undefined && hasTooManyCookies(fragment)) {
      this.#kind = "cookies";
      return;
    }
    if (block === undefined) return;
    const head = new HeadCache(HEADER_LIST_BYTES_MAX).read(block);
    this.#kind = typeof head !== "string" && head.grpc !== undefined ? "grpc" : "http";
  }
}

/** The frames that a gRPC client may send before its first request. PING is not among them. */
const BEFORE_REQUESTS: ReadonlySet<number> = new Set([
  FrameType.settings,
  FrameType.windowUpdate,
  FrameType.priority,
  // PRIORITY_UPDATE (RFC 9218), which browsers send.
  0x10,
]);
