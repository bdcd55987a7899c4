/**
 * Passes an HTTP/2 request that is not gRPC to the HTTP/1.1 listener. Clients that negotiated HTTP/2 also use it for
 * health, version, metrics and v2 keys. Node's HTTP/1.1 client and server sit in between, so the listener sees an
 * ordinary request. Source: etcd `server/embed/serve.go` grpcHandlerFunc; RFC 9113 §8.2.2, §8.3.1.
 */

import type { ClientRequest, IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { type Duplex, duplexPair } from "node:stream";
import type { TLSSocket } from "node:tls";
import { BodyBuffer } from "#lib/bytes/body-buffer.ts";
import { Http1Meter } from "#lib/limits/http1-meter.ts";
import { Reservation, USUAL_BYTES } from "#lib/limits/reservation.ts";
import { assignLane } from "#lib/limits/scheduler.ts";
import type { Meter } from "#lib/limits/slow-client-budget.ts";
import { http } from "#lib/node-http.ts";
import type { Bridge } from "./bridge.ts";
import type { Http2Connection } from "./http2/connection.ts";
import { Http2ErrorCode } from "./http2/http2.ts";
import { Stream } from "./http2/stream.ts";
import { CONNECTION_FIELDS, type RequestHead } from "./request-head.ts";

/** A response is paused while this many of its bytes are unsent. */
const UNSENT_BYTES_MAX = 131_072;

/** Resetting a request that has started wastes about as much work as resetting this many gRPC calls. */
const STARTED_RESET_COST = 10;

export class BridgedRequest extends Stream {
  readonly #head: RequestHead;
  readonly #bridge: Bridge;
  /** The part of the body that has not been passed on. */
  readonly #body = new BodyBuffer();
  readonly #reservation: Reservation | undefined;
  #hasBody = false;
  #isWriting = false;
  #request: ClientRequest | undefined;
  #response: IncomingMessage | undefined;
  #serverEnd: Duplex | undefined;
  #meter: Meter | undefined;

  constructor(connection: Http2Connection, id: number, head: RequestHead, bridge: Bridge) {
    super(connection, id, head.contentLength);
    this.#head = head;
    this.#bridge = bridge;
    this.#reservation = connection.account && new Reservation(connection.account);
  }

  override get resetCost(): number {
    return this.#request === undefined ? 1 : STARTED_RESET_COST;
  }

  handleOpen(): void {
    this.#hasBody = !this.isRemoteEnded;
    this.#bridge.count(this.connection, 1);
    this.#startLater();
  }

  /**
   * Starts the request in a later turn, never at once, so that a request that is reset right away costs almost nothing
   * (CVE-2023-44487).
   */
  #startLater(): void {
    this.connection.lane.runLater(() => {
      if (this.isClosed) return;
      if (this.#reservation?.checkRoom(USUAL_BYTES, () => this.#startLater()) !== false) this.#connect();
    });
  }

  handleData(bytes: Uint8Array, from: number, to: number): void {
    // Copy the bytes, because a view would keep the socket's whole read buffer alive.
    if (this.hold(to - from)) this.#body.push(Buffer.from(bytes.subarray(from, to)));
  }

  handleEnd(): void {
    this.#forwardBody();
  }

  settle(): void {
    this.#forwardBody();
  }

  handleAbort(): void {
    this.#disconnect();
  }

  handleDrain(): void {
    if (this.out.queuedBytes < UNSENT_BYTES_MAX) this.#response?.resume();
  }

  handleClose(): void {
    this.#bridge.count(this.connection, -1);
    this.#meter?.close();
    this.#reservation?.release();
    // The response can be complete before the request body is. The rest of the body is not needed.
    if (this.#request?.writableEnded === false) this.#disconnect();
  }

  #connect(): void {
    const [near, far] = duplexPair();
    const { method, path } = this.#head;
    let request: ClientRequest;
    try {
      request = http.request({
        method,
        path,
        headers: this.#buildHeaders() as unknown as readonly string[],
        setHost: false,
        createConnection: () => near,
      });
    } catch {
      // The request has characters that HTTP/1.1 cannot carry.
      this.connection.sender.end(this, [":status", "400"]);
      this.connection.scheduleFlush();
      return;
    }
    this.#request = request;
    request.on("response", (response) => this.#forwardResponse(response));
    // The listener has destroyed the response. node:http2 also resets the stream in that case.
    request.on("error", () => this.reset(Http2ErrorCode.cancel));
    const { socket, account } = this.connection;
    this.#serverEnd = asSocket(far, socket);
    const counted = Object.defineProperty(far, "bytesRead", { get: () => this.bodyBytes }) as Socket;
    if (account !== undefined) this.#meter = Http1Meter.attach(counted, account);
    assignLane(far, this.connection.lane);
    this.#bridge.serve(far);
    this.#forwardBody();
  }

  #disconnect(): void {
    this.#request?.destroy();
    this.#serverEnd?.destroy();
  }

  /**
   * Forwards the buffered body. Only one write is in flight at a time, so that many tiny frames are merged into a few
   * chunks.
   */
  #forwardBody(): void {
    const request = this.#request;
    if (request === undefined || request.writableEnded || request.destroyed || this.#isWriting) return;
    if (this.#body.length > 0) {
      const piece = this.#body.take();
      this.#isWriting = true;
      request.write(piece, () => {
        this.#isWriting = false;
        if (this.isClosed) return;
        this.release(piece.length);
        this.restoreWindow();
        this.#forwardBody();
      });
    }
    if (this.isRemoteEnded) request.end();
  }

  #buildHeaders(): string[] {
    const { authority, fields, contentLength } = this.#head;
    const headers: string[] = authority === "" ? [] : ["Host", authority];
    const cookies: string[] = [];
    for (let at = 0; at < fields.length; at += 2) {
      const name = fields[at] ?? "";
      const value = fields[at + 1] ?? "";
      if (name === "cookie") cookies.push(value);
      else if (name !== "host" && name !== "te") headers.push(name, value);
    }
    if (cookies.length > 0) headers.push("cookie", cookies.join("; "));
    if (this.#hasBody && contentLength === undefined) headers.push("Transfer-Encoding", "chunked");
    headers.push("Connection", "close");
    return headers;
  }

  #forwardResponse(response: IncomingMessage): void {
    this.#response = response;
    const { sender } = this.connection;
    const headers = [":status", String(response.statusCode)];
    const { rawHeaders } = response;
    for (let at = 0; at < rawHeaders.length; at += 2) {
      const name = (rawHeaders[at] ?? "").toLowerCase();
      if (!CONNECTION_FIELDS.has(name)) headers.push(name, rawHeaders[at + 1] ?? "");
    }
    sender.sendHeaders(this, headers);
    this.connection.scheduleFlush();
    response.on("data", (piece: Buffer) => {
      sender.sendData(this, piece);
      this.connection.scheduleFlush();
      if (this.out.queuedBytes >= UNSENT_BYTES_MAX) response.pause();
    });
    response.on("end", () => {
      sender.end(this, "empty");
      this.connection.scheduleFlush();
    });
    response.on("error", () => this.reset(Http2ErrorCode.cancel));
  }
}

/** Gives the server's end of the bridge the addresses and certificate of the real socket. */
function asSocket(end: Duplex, socket: Socket): Duplex {
  const { remoteAddress, remotePort, localAddress, localPort } = socket;
  Object.assign(end, { remoteAddress, remotePort, localAddress, localPort });
  if (isSecure(socket)) {
    const getPeerCertificate = socket.getPeerCertificate.bind(socket);
    Object.assign(end, { encrypted: true, authorized: socket.authorized, getPeerCertificate });
  }
  return end;
}

function isSecure(socket: Socket): socket is TLSSocket {
  return "encrypted" in socket;
}
