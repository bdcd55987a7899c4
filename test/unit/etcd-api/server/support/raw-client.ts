/** A client that sends raw frames and records the frames that it receives. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import { FrameReader, type FrameSink } from "#etcd-api/server/http2/frame-reader.ts";
import { HpackDecoder } from "#etcd-api/server/http2/hpack-decoder.ts";
import { FrameFlag, FrameType, Http2ErrorCode, PREFACE } from "#etcd-api/server/http2/http2.ts";
import { HELLO, settings } from "./frames.ts";

export interface ReceivedFrame {
  /** `headers`, `data` … */
  readonly type: string;
  readonly streamId: number;
  readonly isLast: boolean;
  readonly payload: Buffer;
  /** The alternating names and values of a HEADERS frame. */
  readonly headers: readonly string[];
}

const TYPES = Object.fromEntries(Object.entries(FrameType).map(([name, type]) => [type, name]));
const CODES = Object.fromEntries(Object.entries(Http2ErrorCode).map(([name, code]) => [code, name]));

/** Records a server's frames. */
export class FrameLog {
  readonly seen: ReceivedFrame[] = [];
  readonly #decoder = new HpackDecoder(1_000_000);
  readonly #reader: FrameReader;
  #data: Buffer[] = [];
  #dataStream = 0;

  constructor() {
    const sink: FrameSink = {
      onDataStart: (streamId) => {
        this.#dataStream = streamId;
        this.#data = [];
      },
      onData: (bytes, from, to) => {
        this.#data.push(Buffer.from(bytes.subarray(from, to)));
      },
      onDataEnd: (isLast) => this.#note(FrameType.data, isLast, this.#dataStream, joinPieces(this.#data)),
      onFrame: (type, flags, streamId, payload) =>
        this.#note(type, (flags & FrameFlag.endStream) !== 0, streamId, Buffer.from(payload)),
    };
    this.#reader = new FrameReader(sink, 2 ** 24 - 1);
    // A server has no preface.
    this.#reader.read(Buffer.from(PREFACE));
  }

  read(bytes: Uint8Array): void {
    this.#reader.read(bytes);
  }

  #note(type: number, isLast: boolean, streamId: number, payload: Buffer): void {
    const headers = type === FrameType.headers ? (this.#decoder.decode(payload) ?? []) : [];
    this.seen.push({ type: TYPES[type] ?? String(type), streamId, isLast, payload, headers });
  }
}

function joinPieces(pieces: readonly Buffer[]): Buffer {
  return (pieces.length === 1 ? pieces[0] : undefined) ?? Buffer.concat(pieces);
}

/** Returns the error code of an RST_STREAM or GOAWAY frame. */
export function getFrameErrorCode({ type, payload }: ReceivedFrame): string {
  return CODES[payload.readUInt32BE(type === "goAway" ? 4 : 0)] ?? "?";
}

export class RawClient {
  readonly socket: Socket;
  readonly #log = new FrameLog();
  /** The number of SETTINGS frames that were sent. The server acknowledges each of them. */
  #settingsSent = 0;
  #wake: () => void = () => {};

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.on("data", (bytes: Buffer) => {
      this.#log.read(bytes);
      this.#wake();
    });
    socket.on("close", () => this.#wake());
    socket.on("error", () => {});
  }

  /**
   * Connects to a server.
   * @param hello The first bytes to send.
   */
  static async connect(port: number, hello: Uint8Array | undefined = HELLO): Promise<RawClient> {
    const socket = connect(port, "127.0.0.1");
    onTestFinished(() => {
      socket.destroy();
    });
    await once(socket, "connect");
    const client = new RawClient(socket);
    if (hello !== undefined) socket.write(hello);
    if (hello === HELLO) client.#settingsSent = 1;
    return client;
  }

  get seen(): readonly ReceivedFrame[] {
    return this.#log.seen;
  }

  send(...frames: readonly Uint8Array[]): void {
    const bytes = Buffer.concat(frames);
    for (let at = 0; at + 9 <= bytes.length; at += 9 + bytes.readUIntBE(at, 3)) {
      if (bytes[at + 3] === FrameType.settings && ((bytes[at + 4] ?? 0) & FrameFlag.ack) === 0)
        this.#settingsSent++;
    }
    this.socket.write(bytes);
  }

  /** All frames of a type, of all streams or of one. */
  listFrames(type: string, streamId?: number): ReceivedFrame[] {
    return this.seen.filter((each) => each.type === type && (streamId ?? each.streamId) === each.streamId);
  }

  /** Waits for the first matching frame, and tests each frame once. @throws if the connection closes first. */
  async waitForFrame(fits: (seen: ReceivedFrame) => boolean): Promise<ReceivedFrame> {
    for (let checked = 0; ;) {
      const found = this.seen.slice(checked).find(fits);
      checked = this.seen.length;
      if (found !== undefined) return found;
      if (this.socket.readableEnded || this.socket.destroyed) {
        throw new Error(`the connection ended after ${JSON.stringify(this.seen.map(({ type }) => type))}`);
      }
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  /** Waits for the headers that end a stream. */
  async waitForTrailers(streamId: number): Promise<Readonly<Record<string, string>>> {
    const last = await this.waitForFrame(
      (seen) => seen.streamId === streamId && seen.isLast && seen.type === "headers",
    );
    const all = this.listFrames("headers", streamId).flatMap(({ headers }) => headers);
    expectNever(last.headers.length === 0, "a stream ends without trailers");
    return Object.fromEntries(all.flatMap((name, at) => (at % 2 === 0 ? [[name, all[at + 1] ?? ""]] : [])));
  }

  /** Waits for the RST_STREAM of a stream, and returns its code. */
  async waitForReset(streamId: number): Promise<string> {
    return getFrameErrorCode(
      await this.waitForFrame((seen) => seen.streamId === streamId && seen.type === "rstStream"),
    );
  }

  /** Waits for the GOAWAY that ends the connection, and returns its code and text. */
  async waitForGoAway(): Promise<readonly [code: string, text: string]> {
    const seen = await this.waitForFrame(
      ({ type, payload }) => type === "goAway" && payload.readUInt32BE(4) !== 0,
    );
    if (!this.socket.destroyed) {
      this.socket.end();
      await once(this.socket, "close");
    }
    return [getFrameErrorCode(seen), seen.payload.toString("utf8", 8)];
  }

  /** Makes a round trip, which proves that the server has read all earlier frames. */
  async roundTrip(): Promise<void> {
    this.send(settings());
    let acknowledged = 0;
    await this.waitForFrame(
      ({ type, payload }) =>
        type === "settings" && payload.length === 0 && ++acknowledged === this.#settingsSent,
    );
  }
}

function expectNever(isWrong: boolean, what: string): void {
  if (isWrong) throw new Error(what);
}
