/**
 * Connections that a request wants for WebSockets (RFC 6455 §4.1). Such a request is served as any other, by its path, its
 * host and whatever else is looked at; who serves it may take the connection, and everybody else just answers.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { http } from "../../lib/node-http.ts";
import { hasUnanswered } from "./pipeline.ts";

export interface Upgrade {
  readonly request: IncomingMessage;
  readonly socket: Socket;
  /** What has come behind the request. */
  readonly head: Buffer;
}

const upgrades = new WeakMap<object, Upgrade>();

/** Of `node:http`, since Node 24.9; its types do not know it yet. Before, no connection is given away. */
export const CHOOSES_UPGRADES: object = { shouldUpgradeCallback: wantsWebSocket };

/** Only what can begin a WebSocket: all else that may be upgraded, to HTTP/2 for one, goes on as if it had not asked. */
function wantsWebSocket({ method, headers }: IncomingMessage): boolean {
  return method === "GET" && headers.upgrade?.toLowerCase() === "websocket";
}

/** @param server Made with `CHOOSES_UPGRADES`. */
export function serveUpgrades(
  server: Server,
  serve: (incoming: IncomingMessage, outgoing: ServerResponse) => void,
): void {
  if (!("shouldUpgradeCallback" in server)) return;
  server.on("upgrade", (incoming, socket: Socket, head) => {
    socket.on("error", () => socket.destroy());
    // It comes before the answers to what was asked before it.
    if (hasUnanswered(socket)) {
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

/** Takes the connection from the answer, if the request wants that. */
export function takeUpgrade(incoming: object, outgoing: object): Upgrade | undefined {
  const upgrade = upgrades.get(incoming);
  if (upgrade !== undefined && outgoing instanceof http.ServerResponse) outgoing.detachSocket(upgrade.socket);
  return upgrade;
}
