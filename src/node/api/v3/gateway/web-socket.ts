/**
 * WebSockets to the gateway, for browsers, which cannot stream a request: what its messages say is the request's body, and
 * each line of the answer is a message. Source: github.com/tmc/grpc-websocket-proxy `wsproxy/websocket_proxy.go@e5319fd`,
 * which etcd 3.5 puts before its gateway.
 */
import type { IncomingHttpHeaders } from "node:http";
import { Readable, Writable } from "node:stream";
import type { WebSocketServer } from "ws";
import { InstallationChangedError, loadLate } from "../../../../lib/installation.ts";
import { accountOf } from "../../../../lib/slow-client-budget.ts";
import { refuse } from "../../../../wire/net/refusal.ts";
import type { Upgrade } from "../../../../wire/net/upgrade.ts";

/** The two halves of a stream. */
export interface WebSocketStream {
  /** Messages, each with a newline behind it. */
  readonly incoming: Readable;
  /** Takes text, a line at a time. Its end is that of the connection, without a word of farewell, as in etcd. */
  readonly body: Writable;
}

export interface WebSockets {
  accept(upgrade: Upgrade, open: (stream: WebSocketStream) => void): Promise<void>;
}

const NEWLINE = Buffer.from("\n");
const BEARER = "Bearer";

/** @param messageBytesMax Of one that a client sends; who sends more is left, with the code 1009. */
export function createWebSockets(messageBytesMax: number): WebSockets {
  let server: WebSocketServer | undefined;
  return {
    async accept({ request, socket, head }, open) {
      // Until the library listens to it. What was wrong, `close` tells then.
      socket.on("error", () => undefined);
      try {
        server ??= await openServer(messageBytesMax);
      } catch (error) {
        if (!(error instanceof InstallationChangedError)) throw error;
        refuse(socket, {
          status: "503 Service Unavailable",
          contentType: "text/plain; charset=utf-8",
          body: `${error.message}\n`,
        });
        return;
      }
      server.handleUpgrade(request, socket, head, (webSocket) => {
        const incoming = new Readable({ read: () => webSocket.resume() });
        const body = new Writable({
          decodeStrings: false,
          write: (line: string, _encoding, done) => webSocket.send(line.trimEnd(), done),
          final(done) {
            socket.destroySoon();
            done();
          },
          destroy(error, done) {
            if (error !== null || !body.writableFinished) socket.destroy();
            done(null);
          },
        });
        accountOf(socket)?.meter(() => body.writableLength);
        // It is over then, and `close` tells so.
        body.on("error", () => undefined);
        webSocket.on("message", (message: Buffer) => {
          if (!incoming.push(Buffer.concat([message, NEWLINE]))) webSocket.pause();
        });
        // What was wrong with it is told to the client by the code that it is closed with.
        webSocket.on("error", () => undefined);
        webSocket.on("close", () => body.destroy());
        open({ incoming, body });
      });
    },
  };
}

/** For the first one who asks: with the library comes Node's whole web client (see `lib/node-http.ts`). */
async function openServer(messageBytesMax: number): Promise<WebSocketServer> {
  const { WebSocketServer: Server } = await loadLate(() => import("ws"));
  return new Server({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload: messageBytesMax,
    handleProtocols: (protocols) => (protocols.has(BEARER) ? BEARER : false),
  });
}

/**
 * The headers that go with the call: browsers can set none but a protocol and cookies, so the token is in one of these. To a
 * real etcd it is no token as `Bearer TOKEN`, and nobody gets in by it.
 */
export function headersOfWebSocket(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const { origin, referer, cookie = "", "sec-websocket-protocol": protocols = "" } = headers;
  const token =
    /(?:^|;)\s*token="?([^";]*)/.exec(cookie)?.[1] ?? /\bBearer\s*,\s*([^\s,]+)/.exec(protocols)?.[1];
  return {
    ...(origin !== undefined && { origin }),
    ...(referer !== undefined && { referer }),
    ...(token !== undefined && { authorization: token }),
  };
}
