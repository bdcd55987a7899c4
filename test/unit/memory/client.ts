/** A client that leaves its connections and streams open, and counts the bytes that it sends. */
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect as connectHttp2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { onTestFinished } from "vitest";
import { WebSocket } from "ws";
import { message } from "#test/unit/etcd-api/server/support/frames.ts";
import type { Server } from "./servers.ts";

export type Headers = Readonly<Record<string, string>>;

export interface HttpRequest {
  readonly method?: string;
  readonly path: string;
  readonly headers?: Headers;
  readonly body?: string;
}

/** The streams on one connection, unless the server allows fewer. */
const SESSION_STREAMS = 50;

export class HoldingClient {
  readonly server: Server;
  /** Waits until the server has handled all requests. It is only needed for requests that get no response. */
  settle = (): Promise<void> => Promise.resolve();
  readonly #sockets: Socket[] = [];
  /** The connections and streams that must stay open. */
  readonly #held: { readonly closed: boolean }[] = [];
  #session: ClientHttp2Session | undefined;
  #streams = 0;

  constructor(server: Server) {
    this.server = server;
    onTestFinished(() => {
      for (const socket of this.#sockets) socket.destroy();
    });
  }

  get sentBytes(): number {
    return this.#sockets.reduce((sum, { bytesWritten }) => sum + bytesWritten, 0);
  }

  /** Returns how many of the held connections and streams the server has closed since the last call. */
  countClosed(): number {
    return this.#held.splice(0).filter(({ closed }) => closed).length;
  }

  connect(port = this.server.port): Socket {
    const { tls } = this.server;
    const address = { host: "127.0.0.1", port, noDelay: true };
    const socket = tls && port === this.server.port ? connectTls({ ...tls, ...address }) : connect(address);
    this.#sockets.push(socket.on("error", () => undefined));
    this.#held.push(socket);
    return socket;
  }

  /** Sends a request on a new connection, and waits until the response contains `expected`. */
  async sendHttp1(request: HttpRequest, expected: string, port?: number): Promise<string> {
    const { method = "GET", path, body = "" } = request;
    const headers = { host: "localhost", "content-length": body.length, ...request.headers };
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    const socket = this.connect(port);
    socket.write(`${method} ${path} HTTP/1.1\r\n${lines.join("")}\r\n${body}`);
    return waitForText(socket, expected);
  }

  /** Makes a request whose connection does not stay open, and returns the whole response. */
  async fetch(request: HttpRequest, status = 200): Promise<string> {
    const headers = {
      "content-type": "application/x-www-form-urlencoded",
      connection: "close",
      ...request.headers,
    };
    const head = this.sendHttp1({ ...request, headers }, `HTTP/1.1 ${status}`);
    const socket = this.#held.pop() as Socket;
    let response = "";
    socket.on("data", (chunk) => (response += String(chunk)));
    await Promise.all([head, once(socket, "close")]);
    return response;
  }

  /** @param series A metric's name with its labels. */
  async readMetric(series: string): Promise<number> {
    const lines = (await this.fetch({ path: "/metrics" })).split("\n");
    return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length));
  }

  async sendHttp2({ method = "GET", path, headers, body }: HttpRequest): Promise<void> {
    const stream = this.#openStream({ ":method": method, ":path": path, ...headers });
    stream.end(body);
    const [response] = await once(stream, "response");
    if (response[":status"] !== 200) throw new Error(`the status is ${response[":status"]}`);
    stream.resume();
  }

  /** Starts a gRPC call and sends one message. A call that takes a single message must be ended. */
  startCall(path: string, request: Uint8Array, headers: Headers = {}): ClientHttp2Stream {
    const grpc = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
    const stream = this.#openStream({ ...grpc, ...headers });
    stream.write(message(request));
    // A stream with unread data does not close, even if the server has ended it.
    stream.once("trailers", () => stream.destroy());
    return stream;
  }

  async sendWebSocket({ path, headers = {}, body = "" }: HttpRequest): Promise<WebSocket> {
    const createConnection = (): Socket => this.connect();
    const webSocket = new WebSocket(`ws://localhost${path}`, { headers, createConnection });
    webSocket.on("error", () => undefined);
    await once(webSocket, "open");
    webSocket.send(body);
    return webSocket;
  }

  #openStream(headers: Headers): ClientHttp2Stream {
    if (this.#streams++ % (this.server.streamsMax ?? SESSION_STREAMS) === 0 || this.#session === undefined) {
      this.#session = connectHttp2("http://localhost", { createConnection: () => this.connect() });
      this.#session.on("error", () => undefined);
    }
    const stream = this.#session.request(headers, { endStream: false });
    this.#held.push(stream.on("error", () => undefined));
    return stream;
  }
}

/** @throws Error with the received text if the connection closes first. */
export function waitForText(socket: Socket, expected: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = "";
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString("latin1");
      if (text.includes(expected)) resolve(text);
    });
    socket.once("close", () => reject(new Error(`expected ${expected}, but got: ${text.slice(0, 500)}`)));
  });
}
