/**
 * WebSocket upgrade requests (RFC 6455 §4.1) go through the same routing and checks as any other request. The handler
 * either takes over the connection or responds normally.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { http } from "#lib/node-http.ts";
import { hasPendingRequest } from "./pipeline.ts";

export interface Upgrade {
  readonly request: IncomingMessage;
  readonly socket: Socket;
  /** The bytes received after the request's headers. */
  readonly head: Buffer;
}

const upgrades = new WeakMap<object, Upgrade>();

/** Other upgrades, such as h2c, are ignored. */
export function wantsWebSocket({ method, headers }: IncomingMessage): boolean {
  return method === "GET" && headers.upgrade?.toLowerCase() === "websocket";
}

/**
 * Passes upgrade requests to `serve` like ordinary requests.
 *
 * Node internals: an upgrade comes without a response object, so we attach one with the undocumented `assignSocket` and
 * `detachSocket`. `test/unit/net/server/upgrade.test.ts` fails if they change.
 * @param server Created with `wantsWebSocket` as its `shouldUpgradeCallback`.
 */
export function serveUpgrades(
  server: Server,
  serve: (incoming: IncomingMessage, outgoing: ServerResponse) => void,
): void {
  server.on("upgrade", (incoming, socket: Socket, head) => {
    socket.on("error", () => socket.destroy());
    // Do not upgrade while earlier pipelined requests are pending, because this response would overtake theirs.
    if (hasPendingRequest(socket)) {
      socket.destroy();
      return;
    }
    const outgoing = new http.ServerResponse(incoming);
    outgoing.shouldKeepAlive = false;
    outgoing.assignSocket(socket);
    outgoing.once("finish", () => socket.destroySoon());
    upgrades.set(incoming, { request: incoming, socket, head });
    serve(incoming, outgoing);
  });
}

/** Detaches the connection from the response. @returns undefined unless the request asks for a WebSocket. */
export function takeUpgrade(incoming: object, outgoing: object): Upgrade | undefined {
  const upgrade = upgrades.get(incoming);
  // `head` is a view of the input, which must not stay in memory for as long as the request object does.
  upgrades.delete(incoming);
  if (upgrade !== undefined && outgoing instanceof http.ServerResponse) outgoing.detachSocket(upgrade.socket);
  return upgrade;
}
