/**
 * An HTTP/2 request that is not gRPC. It is written to an HTTP/1.1 server (`bridge.ts`), whose response is turned back
 * into frames. node:http's client is not used for that, because it would double the memory of every long poll.
 * Source: etcd `server/embed/serve.go` grpcHandlerFunc; RFC 9113 §8.2.2, §8.3.1; RFC 9112 §6.3, §7.1.
 */

import { BodyBuffer } from "#lib/bytes/body-buffer.ts";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import type { Meter } from "#lib/limits/memory-budget.ts";
import { Reservation, USUAL_BYTES } from "#lib/limits/reservation.ts";
import { assignLane, getAddressLane, type Lane } from "#lib/limits/scheduler.ts";
import { type Bridge, BridgeSocket, type BridgeStream } from "./bridge.ts";
import type { Http2Connection } from "./http2/connection.ts";
import { Http2ErrorCode } from "./http2/http2.ts";
import { Stream } from "./http2/stream.ts";
import { CONNECTION_FIELDS, getHeaderValues, type RequestHead } from "./request-head.ts";

/** A response is paused while this many of its bytes are unsent. */
const UNSENT_BYTES_MAX = 131_072;

/** Resetting a request that has started wastes about as much work as resetting this many gRPC calls. */
const STARTED_RESET_COST = 10;

export class BridgedRequest extends Stream implements BridgeStream {
  /** The lane of the client, which is not the connection's lane behind a trusted proxy. */
  readonly lane: Lane;
  readonly #client: string | undefined;
  readonly #bridge: Bridge;
  /** Dropped when the request starts, because the response may last for days. */
  #head: RequestHead | undefined;
  /** The part of the body that has not been passed on. */
  readonly #body = new BodyBuffer();
  readonly #reservation: Reservation | undefined;
  readonly #response: ResponseReader;
  /** True until the last chunk of a body without a declared length has been passed on. */
  #isChunking = false;
  #isServerReading = false;
  #isRefusable = true;
  #socket: BridgeSocket | undefined;
  /** Repeats the server's write that has to wait for the client. */
  #resumeWrite: (() => void) | undefined;
  #meter: Meter | undefined;

  /** @param client The address of the client behind a trusted proxy. */
  constructor(connection: Http2Connection, id: number, head: RequestHead, bridge: Bridge, client?: string) {
    super(connection, id, head.contentLength);
    this.lane = client === undefined ? connection.lane : getAddressLane(client);
    this.#client = client;
    this.#head = head;
    this.#bridge = bridge;
    this.#reservation = connection.account && new Reservation(connection.account);
    this.#response = new ResponseReader(this, head.method === "HEAD");
  }

  override get resetCost(): number {
    return this.#socket === undefined ? 1 : STARTED_RESET_COST;
  }

  handleOpen(): void {
    this.connection.account?.renew(this.#client);
    this.#isChunking = !this.isRemoteEnded && this.contentLength === undefined;
    this.#bridge.count(this.connection, 1);
    this.#startLater();
  }

  /**
   * Starts the request in a later turn, never at once, so that a request that is reset right away costs almost nothing
   * (CVE-2023-44487).
   */
  #startLater(): void {
    this.lane.runLater(() => {
      const head = this.#head;
      if (head === undefined) return;
      if (this.#reservation?.checkRoom(USUAL_BYTES, () => this.#startLater()) !== false) this.#start(head);
    });
  }

  #start(head: RequestHead): void {
    const { account } = this.connection;
    const socket = new BridgeSocket(this, this.connection.socket);
    this.#head = undefined;
    this.#socket = socket;
    if (account !== undefined) this.#meter = Http1Meter.attach(socket, account);
    assignLane(socket, this.lane);
    socket.push(formatRequestHead(head, this.#isChunking), "latin1");
    this.#bridge.serve(socket, this.#client);
    this.#isRefusable = false;
  }

  handleData(bytes: Uint8Array, from: number, to: number): void {
    // Copy the bytes, because a view would keep the socket's whole read buffer alive, and a Buffer a block of Node's pool.
    if (this.hold(to - from)) this.#body.push(new Uint8Array(bytes.subarray(from, to)));
  }

  handleEnd(): void {
    this.#forwardBody();
  }

  settle(): void {
    this.#forwardBody();
  }

  handleServerRead(): void {
    this.#isServerReading = true;
    this.#forwardBody();
  }

  /** Passes on the buffered body as one piece each time that the server reads, which merges many tiny frames. */
  #forwardBody(): void {
    const socket = this.#socket;
    if (socket === undefined || !this.#isServerReading || this.isClosed) return;
    const { length } = this.#body;
    const isLastChunk = this.#isChunking && this.isRemoteEnded;
    if (length === 0 && !isLastChunk) return;
    const parts: Uint8Array[] = length > 0 ? [this.#body.take()] : [];
    if (length > 0 && this.#isChunking) {
      parts.unshift(Buffer.from(`${length.toString(16)}\r\n`));
      parts.push(LINE_END);
    }
    if (isLastChunk) {
      parts.push(LAST_CHUNK);
      this.#isChunking = false;
    }
    this.#isServerReading = false;
    this.release(length);
    this.restoreWindow();
    socket.markProgress();
    // The piece may stay unread, so it must not be part of the pool either.
    socket.push(new Uint8Array(Buffer.concat(parts)));
  }

  handleServerWrite(bytes: Buffer, done: () => void): void {
    if (this.out.queuedBytes >= UNSENT_BYTES_MAX) {
      this.#resumeWrite = () => this.handleServerWrite(bytes, done);
      return;
    }
    this.#socket?.markProgress();
    this.#response.read(bytes);
    this.connection.scheduleFlush();
    done();
  }

  handleDrain(): void {
    this.#socket?.markProgress();
    const resumeWrite = this.#resumeWrite;
    if (resumeWrite === undefined || this.out.queuedBytes >= UNSENT_BYTES_MAX) return;
    this.#resumeWrite = undefined;
    // The sender is in the middle of this stream's queue.
    process.nextTick(resumeWrite);
  }

  handleServerClose(isOrderly: boolean): void {
    if (this.isClosed) return;
    if (isOrderly && this.#response.mayEnd) {
      this.connection.sender.end(this, "empty");
      this.connection.scheduleFlush();
      return;
    }
    // The client must not mistake an aborted response for a complete one. It may repeat a refused request (RFC 9113
    // §8.7).
    this.reset(this.#isRefusable ? Http2ErrorCode.refusedStream : Http2ErrorCode.cancel);
  }

  /** `handleClose` tells the server. */
  handleAbort(): void {}

  handleClose(): void {
    this.#head = undefined;
    this.#bridge.count(this.connection, -1);
    this.#meter?.close();
    this.#reservation?.release();
    this.#socket?.destroy();
  }
}

const LINE_END = Uint8Array.of(0x0d, 0x0a);
const LAST_CHUNK = Uint8Array.from(Buffer.from("0\r\n\r\n"));

/**
 * A client cannot smuggle a header or a second request into this text, because `parseRequestHead` rejects line breaks
 * and the headers that control a connection. The server's parser rejects whatever else HTTP/1.1 does not allow.
 */
function formatRequestHead({ method, path, authority, fields }: RequestHead, isChunked: boolean): string {
  const lines = [`${method} ${path} HTTP/1.1`, "Connection: close"];
  if (authority !== "") lines.push(`Host: ${authority}`);
  if (isChunked) lines.push("Transfer-Encoding: chunked");
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at];
    if (name !== "host" && name !== "te" && name !== "cookie") lines.push(`${name}: ${fields[at + 1]}`);
  }
  const cookies = getHeaderValues(fields, "cookie");
  if (cookies.length > 0) lines.push(`cookie: ${cookies.join("; ")}`);
  return `${lines.join("\r\n")}\r\n\r\n`;
}

/** Sends an HTTP/1.1 response on a stream. Its input comes from our own server, so it needs no limits. */
class ResponseReader {
  readonly #stream: Stream;
  readonly #isForHead: boolean;
  #state: "head" | "chunks" | "body" | "trailers" = "head";
  /** The part of the head or of a chunk's size that has been read. */
  #text = "";
  /** The bytes that remain of the current chunk, or of a body without chunks. */
  #bytesLeft = 0;

  constructor(stream: Stream, isForHead: boolean) {
    this.#stream = stream;
    this.#isForHead = isForHead;
  }

  /** Whether the response is complete if nothing follows. The client checks a declared length itself. */
  get mayEnd(): boolean {
    return this.#state === "body" || this.#state === "trailers";
  }

  read(bytes: Buffer): void {
    let at = 0;
    while (at < bytes.length && !this.#stream.isClosed) {
      if (this.#bytesLeft > 0) at += this.#readData(bytes.subarray(at, at + this.#bytesLeft));
      else if (this.mayEnd) return;
      else at += this.#readText(bytes.subarray(at));
    }
  }

  /** @returns the number of bytes read. */
  #readData(piece: Buffer): number {
    this.#bytesLeft -= piece.length;
    this.#stream.connection.sender.sendData(this.#stream, piece);
    return piece.length;
  }

  /** Reads up to the end of the head, or of the line with a chunk's size. @returns the number of bytes read. */
  #readText(bytes: Buffer): number {
    const length = bytes.indexOf(0x0a) + 1 || bytes.length;
    const text = this.#text + bytes.toString("latin1", 0, length);
    const isComplete = text.endsWith(this.#state === "head" ? "\r\n\r\n" : "\r\n");
    this.#text = isComplete ? "" : text;
    if (!isComplete) return length;
    if (this.#state === "head") this.#sendHead(text);
    else if (text !== "\r\n") this.#beginChunk(Number.parseInt(text, 16));
    return length;
  }

  #sendHead(text: string): void {
    const [statusLine = "", ...lines] = text.trimEnd().split("\r\n");
    const [, status = ""] = statusLine.split(" ", 2);
    const { sender } = this.#stream.connection;
    // 100 Continue is optional, and the sender can queue only one block of headers.
    const isInterim = status.startsWith("1");
    if (isInterim && sender.isCongested) return;
    const headers = [":status", status];
    let isChunked = false;
    for (const line of lines) {
      const colon = line.indexOf(":");
      const name = line.slice(0, colon).toLowerCase();
      if (name === "transfer-encoding") isChunked = true;
      if (!CONNECTION_FIELDS.has(name)) headers.push(name, line.slice(colon + 1).trim());
    }
    sender.sendHeaders(this.#stream, headers);
    if (isInterim) return;
    this.#state = isChunked && !this.#isForHead ? "chunks" : "body";
    if (this.#state === "body" && !this.#isForHead) this.#bytesLeft = Number.POSITIVE_INFINITY;
  }

  #beginChunk(size: number): void {
    // A server that rejects a slow request body writes its error into the middle of a response that has begun.
    if (Number.isNaN(size)) this.#stream.reset(Http2ErrorCode.cancel);
    else if (size === 0) this.#state = "trailers";
    else this.#bytesLeft = size;
  }
}
