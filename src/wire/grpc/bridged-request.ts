/**
 * A request that is no gRPC, given to what serves HTTP/1.1: health, version, metrics and v2 keys are asked for over HTTP/2
 * by whom ALPN let choose it. node's own HTTP/1.1 client and server talk to each other in between, so that the listener
 * sees a request like any other. Source: etcd `server/embed/serve.go` grpcHandlerFunc; RFC 9113 §8.2.2, §8.3.1.
 */
import type { ClientRequest, IncomingMessage, RequestListener, Server } from "node:http";
import type { Socket } from "node:net";
import { type Duplex, duplexPair } from "node:stream";
import type { TLSSocket } from "node:tls";
import { http } from "../../lib/node-http.ts";
import type { Connection } from "./connection.ts";
import { ErrorCode } from "./http2.ts";
import { CONNECTION_FIELDS, type RequestHead } from "./request-head.ts";
import { Stream } from "./stream.ts";

/** Unsent bytes of one answer at which no more of it is asked for. */
const UNSENT_BYTES_MAX = 131_072;

/** The HTTP/1.1 end, which listens nowhere: connections are handed to it. */
export function createBridge(listener: RequestListener, headerListBytesMax: number): Server {
  const server = http.createServer(
    { maxHeaderSize: headerListBytesMax * 2, requireHostHeader: false, keepAliveTimeout: 1 },
    listener,
  );
  server.maxHeadersCount = 0;
  // The stream has its own limits, and is as quiet as it likes.
  server.requestTimeout = 0;
  server.headersTimeout = 0;
  return server;
}

export class BridgedRequest extends Stream {
  readonly #head: RequestHead;
  readonly #bridge: Server;
  readonly #all: { open: number };
  #request: ClientRequest | undefined;
  #response: IncomingMessage | undefined;

  /** @param all Counts those that are open. */
  constructor(connection: Connection, id: number, head: RequestHead, bridge: Server, all: { open: number }) {
    super(connection, id, head.contentLength);
    this.#head = head;
    this.#bridge = bridge;
    this.#all = all;
    all.open++;
  }

  begun(): void {
    const [near, far] = duplexPair();
    const { method, path } = this.#head;
    let request: ClientRequest;
    try {
      request = http.request({
        method,
        path,
        headers: this.#headers() as unknown as readonly string[],
        setHost: false,
        createConnection: () => near,
      });
    } catch {
      // Characters that HTTP/1.1 cannot carry.
      this.connection.sender.end(this, [":status", "400"]);
      return;
    }
    this.#request = request;
    request.on("response", (response) => this.#answer(response));
    // Whoever answers has broken it off, as one does with a stream of node:http2.
    request.on("error", () => this.reset(ErrorCode.cancel));
    this.#bridge.emit("connection", asSocket(far, this.connection.socket));
  }

  received(bytes: Uint8Array, from: number, to: number): void {
    const request = this.#request;
    if (request === undefined || request.writableEnded || request.destroyed) return;
    this.hold(to - from);
    const piece = bytes.subarray(from, to);
    request.write(piece, () => {
      if (this.isClosed) return;
      this.release(piece.length);
      this.restoreWindow();
    });
  }

  receivedAll(): void {
    this.#request?.end();
  }

  settle(): void {}

  lost(): void {
    this.#request?.destroy();
  }

  drained(): void {
    if (this.out.queuedBytes < UNSENT_BYTES_MAX) this.#response?.resume();
  }

  closed(): void {
    this.#all.open--;
    // The body may go on while the answer is complete; nobody reads it.
    if (!this.isRemoteEnded) this.#request?.destroy();
  }

  #headers(): string[] {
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
    if (!this.isRemoteEnded && contentLength === undefined) headers.push("Transfer-Encoding", "chunked");
    headers.push("Connection", "close");
    return headers;
  }

  #answer(response: IncomingMessage): void {
    this.#response = response;
    const { sender } = this.connection;
    const headers = [":status", String(response.statusCode)];
    const { rawHeaders } = response;
    for (let at = 0; at < rawHeaders.length; at += 2) {
      const name = (rawHeaders[at] ?? "").toLowerCase();
      if (!CONNECTION_FIELDS.has(name)) headers.push(name, rawHeaders[at + 1] ?? "");
    }
    sender.sendHeaders(this, headers);
    this.connection.wake();
    response.on("data", (piece: Buffer) => {
      sender.sendData(this, piece);
      this.connection.wake();
      if (this.out.queuedBytes >= UNSENT_BYTES_MAX) response.pause();
    });
    response.on("end", () => {
      sender.end(this, "empty");
      this.connection.wake();
    });
    response.on("error", () => this.reset(ErrorCode.cancel));
  }
}

/** The server's end of the bridge, as seen by a listener that asks who is there. */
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
