/**
 * Which of two servers an HTTP/2 connection is for, by its first request: gRPC, or anything else. A client of gRPC sends
 * nothing else on its connection, and no other client sends gRPC. Clients may wait for the server's SETTINGS before they
 * ask, so to those who hesitate an empty one is sent here; the one of the server that takes over then is a change of it
 * (RFC 9113 §3.4, §6.5). That of HTTP must not see the acknowledgement, that of gRPC passes over it, and answers what is
 * no gRPC, too: so it also gets those who have not acknowledged yet, and may never before they have their answer (kdig).
 */
import type { Socket } from "node:net";
import { accountOf } from "../../lib/slow-client-budget.ts";
import { HeadCache } from "../grpc/head-cache.ts";
import { HeaderBlock } from "../grpc/header-block.ts";
import {
  ConnectionError,
  ErrorCode,
  Flag,
  FRAME_BYTES_MAX,
  FRAME_HEAD_BYTES,
  FrameType,
  PREFACE,
} from "../grpc/http2.ts";

/** What a client may send before it is known what it wants: more is for HTTP to refuse. */
const SEEN_BYTES_MAX = 262_144;
const HEADER_LIST_BYTES_MAX = 65_536;
/** Who has not asked this long after the preface waits for SETTINGS. */
const HESITATES_MS = 20;
/** A SETTINGS frame with nothing in it. */
const EMPTY_SETTINGS: Uint8Array = Uint8Array.of(0, 0, 0, FrameType.settings, 0, 0, 0, 0, 0);
/** Without an error, and without a stream that was served. */
const GOAWAY: Uint8Array = Uint8Array.of(0, 0, 8, FrameType.goAway, 0, ...new Uint8Array(12));

export interface SplitOptions {
  /** Of a server that answers other requests, too. */
  readonly grpc: (socket: Socket) => void;
  readonly http: (socket: Socket) => void;
  /** A client that has asked nothing by then is sent away. */
  readonly headersMs: number;
}

export interface Http2Split {
  /** Takes a connection over, from its first byte on. */
  serve(socket: Socket): void;
  /** Sends away whoever has asked nothing yet. */
  close(): void;
}

export function splitHttp2(options: SplitOptions): Http2Split {
  const silent = new Set<() => void>();
  let isClosing = false;
  return {
    serve(socket) {
      const sendAway = look(socket, options, () => silent.delete(sendAway));
      if (isClosing) sendAway();
      else silent.add(sendAway);
    },
    close() {
      isClosing = true;
      for (const sendAway of silent) sendAway();
    },
  };
}

/** @returns what ends the connection, as long as nothing was asked. */
function look(socket: Socket, { grpc, http, headersMs }: SplitOptions, decided: () => void): () => void {
  const first = new FirstRequest();
  const meter = accountOf(socket)?.meter(() => socket.bytesRead);
  let isSettingsSent = false;
  const forget = (): void => {
    clearTimeout(timer);
    clearTimeout(hesitating);
    socket.off("data", onData).off("end", drop).off("error", drop).off("close", forget);
    meter?.close();
    decided();
  };
  const drop = (): void => {
    socket.destroy();
  };
  const sendAway = (): void => {
    forget();
    socket.on("error", drop);
    socket.end(isSettingsSent ? GOAWAY : Buffer.concat([EMPTY_SETTINGS, GOAWAY]), drop);
  };
  const onData = (chunk: Buffer): void => {
    const kind = first.add(chunk, isSettingsSent);
    if (kind === "more") return;
    if (kind === "begun") {
      hesitating ??= setTimeout(() => {
        isSettingsSent = true;
        socket.write(EMPTY_SETTINGS);
      }, HESITATES_MS);
      return;
    }
    forget();
    socket.pause();
    socket.unshift(first.unread());
    const isAcknowledged = !isSettingsSent || first.isAcknowledged;
    (kind === "http" && isAcknowledged ? http : grpc)(socket);
  };
  let hesitating: NodeJS.Timeout | undefined;
  const timer = setTimeout(sendAway, headersMs);
  socket.on("data", onData).on("end", drop).on("error", drop).on("close", forget);
  socket.resume();
  return sendAway;
}

/** `begun`: it may wait for our SETTINGS. */
type Kind = "more" | "begun" | "grpc" | "http";

/** Frames as far as the first request's headers. */
class FirstRequest {
  /** Grows by doubling, so that input in single bytes is not copied again for each byte. */
  #buffer: Buffer = Buffer.alloc(0);
  /** The filled part of the buffer. */
  #seen: Buffer = this.#buffer;
  /** Of the frame that is looked at next. */
  #at: number = PREFACE.length;
  readonly #block = new HeaderBlock();
  /** Where the acknowledgement of our SETTINGS stands. */
  #acknowledgedAt: number | undefined;
  #isKnown: "grpc" | "http" | undefined;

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
      // That server says what is wrong with it.
      return "http";
    }
    if (this.#isKnown !== undefined) return this.#isKnown;
    if (this.#seen.length > SEEN_BYTES_MAX) return "http";
    return this.#seen.length >= PREFACE.length + FRAME_HEAD_BYTES ? "begun" : "more";
  }

  /** Whether our SETTINGS are. */
  get isAcknowledged(): boolean {
    return this.#acknowledgedAt !== undefined;
  }

  /** All that came but the acknowledgement of what the next server has not sent. */
  unread(): Buffer {
    const at = this.#acknowledgedAt;
    if (at === undefined) return this.#seen;
    return Buffer.concat([this.#seen.subarray(0, at), this.#seen.subarray(at + FRAME_HEAD_BYTES)]);
  }

  #read(isSettingsSent: boolean): void {
    const seen = this.#seen;
    while (this.#at + FRAME_HEAD_BYTES <= seen.length) {
      const length = seen.readUIntBE(this.#at, 3);
      if (length > FRAME_BYTES_MAX)
        throw new ConnectionError(ErrorCode.frameSizeError, "a frame is too long");
      const end = this.#at + FRAME_HEAD_BYTES + length;
      if (end > seen.length) return;
      const [type, flags] = [seen[this.#at + 3] ?? 0, seen[this.#at + 4] ?? 0];
      const streamId = seen.readUInt32BE(this.#at + 5) & 0x7fff_ffff;
      const payload = seen.subarray(this.#at + FRAME_HEAD_BYTES, end);
      if (type === FrameType.settings && (flags & Flag.ack) !== 0 && isSettingsSent)
        this.#acknowledgedAt ??= this.#at;
      this.#at = end;
      if (this.#isKnown === undefined) this.#frame(type, flags, streamId, payload);
    }
  }

  #frame(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    let block: Uint8Array | undefined;
    if (type === FrameType.headers) block = this.#block.begin(flags, streamId, payload);
    else if (type === FrameType.continuation) block = this.#block.continue(flags, streamId, payload);
    else if (!BEFORE_REQUESTS.has(type)) this.#isKnown = "http";
    if (block === undefined) return;
    const head = new HeadCache(HEADER_LIST_BYTES_MAX).read(block);
    this.#isKnown = typeof head !== "string" && head.grpc !== undefined ? "grpc" : "http";
  }
}

/** A PING before any request is no gRPC client's. */
const BEFORE_REQUESTS: ReadonlySet<number> = new Set([
  FrameType.settings,
  FrameType.windowUpdate,
  FrameType.priority,
  // Reserved for extensions that browsers send (RFC 9218): an update of priorities.
  0x10,
]);
