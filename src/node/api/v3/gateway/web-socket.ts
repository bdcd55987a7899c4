/**
 * WebSocket access to the gateway, for browsers that cannot stream a request. Incoming messages form the request body,
 * and each response line is sent as a message. Source: github.com/tmc/grpc-websocket-proxy
 * `wsproxy/websocket_proxy.go@e5319fd`, which etcd 3.5 wraps around its gateway.
 */

import type { IncomingHttpHeaders } from "node:http";
import { Readable, Writable } from "node:stream";
import { type WebSocket, WebSocketServer } from "ws";
import { getBudgetAccount } from "#lib/limits/memory-budget.ts";
import { getLane } from "#lib/limits/scheduler.ts";
import type { Upgrade } from "#net/server/upgrade.ts";

export interface WebSocketStream {
  /** The client's messages, each followed by a newline. */
  readonly incoming: Readable;
  /**
   * Writing a Buffer begins or continues a message, and writing a string ends it. Ending the stream closes the
   * connection without a close frame, as etcd does.
   */
  readonly body: Writable;
}

const NEWLINE = Buffer.from("\n");
/**
 * How many bytes the `ws` library is given at a time. It handles all frames in a piece without a pause, and a frame can
 * be as short as six bytes.
 */
const PIECE_BYTES = 512;
const BEARER = "Bearer";

export class WebSockets {
  readonly #server: WebSocketServer;

  /** @param messageBytesMax A client that sends a larger message is disconnected with close code 1009. */
  constructor(messageBytesMax: number) {
    this.#server = new WebSocketServer({
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: messageBytesMax,
      handleProtocols: (protocols) => (protocols.has(BEARER) ? BEARER : false),
    });
  }

  accept({ request, socket, head }: Upgrade, open: (stream: WebSocketStream) => void): void {
    this.#server.handleUpgrade(request, socket, head, (webSocket) => open(createStream(webSocket, socket)));
  }
}

function createStream(webSocket: WebSocket, socket: Upgrade["socket"]): WebSocketStream {
  const lane = getLane(socket);
  let isFull = false;
  let isWaiting = false;
  // A `readable` listener stops the socket from flowing, so the library only gets the bytes that this function reads.
  const feed = (): void => {
    while (!isWaiting) {
      if (isFull) return;
      isWaiting = socket.readableLength > 0 && !lane.takeTurn();
      if (isWaiting)
        lane.runLater(() => {
          isWaiting = false;
          feed();
        });
      else if (socket.read(Math.min(socket.readableLength, PIECE_BYTES)) === null) return;
    }
  };
  socket.on("readable", feed);
  const incoming = new Readable({
    read() {
      if (isFull) process.nextTick(feed);
      isFull = false;
    },
  });
  const body = new Writable({
    decodeStrings: false,
    write(piece: string | Buffer, _encoding, done) {
      const fin = typeof piece === "string";
      webSocket.send(fin ? piece.trimEnd() : piece, { binary: false, fin }, done);
    },
    final(done) {
      socket.destroySoon();
      done();
    },
    destroy(error, done) {
      if (error !== null || !body.writableFinished) socket.destroy();
      done(null);
    },
  });
  getBudgetAccount(socket)?.addMeter(() => body.writableLength);
  // The `close` event that follows ends the call.
  body.on("error", () => undefined);
  webSocket.on("message", (message: Buffer) => {
    if (!incoming.push(Buffer.concat([message, NEWLINE]))) isFull = true;
  });
  // The library reports the error to the client in the close code.
  webSocket.on("error", () => undefined);
  webSocket.on("close", () => body.destroy());
  return { incoming, body };
}

/**
 * Returns the headers to use for the call. Browsers can only set the subprotocol and cookies, so the token comes from
 * one of those. etcd forwards it as `Bearer TOKEN` and then fails to recognize it.
 */
export function getWebSocketCallHeaders(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const { cookie = "", "sec-websocket-protocol": protocols = "" } = headers;
  const token =
    /(?:^|;)\s*token="?([^";]*)/.exec(cookie)?.[1] ?? /\bBearer\s*,\s*([^\s,]+)/.exec(protocols)?.[1];
  return { authorization: token };
}
