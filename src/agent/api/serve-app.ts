/** Serves one of the agent's apps at one address, within limits that keep one caller from shutting out the others. */
import type { Socket } from "node:net";
import { getRequestListener } from "@hono/node-server";
import type { Logger } from "pino";
import { FairPool } from "#lib/limits/fair-pool.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import type { ServerTls } from "#net/pki/tls.ts";
import type { ListenOptions } from "#net/server/listen.ts";
import { Listener, type ListenerLimits } from "#net/server/listener.ts";
import { getTcpSocket } from "#net/server/tls-handshake.ts";
import type { AgentApp } from "./agent-app.ts";

/** At this limit, each new connection evicts an existing one. Every listener counts its connections separately. */
const CONNECTIONS_MAX = 256;

const LIMITS: ListenerLimits = {
  headerBytesMax: 8192,
  headerCountMax: 64,
  connectionsMax: 2 * CONNECTIONS_MAX,
  headersMs: 10_000,
  requestMs: 30_000,
  checkMs: 5000,
  keepAliveMs: 60_000,
  // An inspection may send nothing for minutes.
  stalledMs: 0,
  readMs: 0,
  writeMs: 30_000,
};

export interface ServeAppOptions extends ListenOptions {
  /** Undefined for the local socket and the status port. */
  readonly tls: ServerTls | undefined;
  readonly logger: Logger;
}

/** Starts listening. @throws EnvironmentError listen_failed */
export function serveApp(app: Pick<AgentApp, "fetch">, options: ServeAppOptions): Promise<Listener> {
  // HAProxy's checks use HTTP/1.0 without a Host header, which hono rejects unless it has a default.
  const handle = getRequestListener(app.fetch, { hostname: "localhost" });
  const warn = createThrottledLog((fields, msg) => options.logger.warn(fields, msg));
  const open = new FairPool<Socket>();
  const verified = new WeakSet<Socket>();
  return Listener.open({
    ...options,
    plain: options.tls === undefined,
    limits: LIMITS,
    hasSmallBodies: true,
    admits(socket) {
      if (open.size >= CONNECTIONS_MAX) evictOne(open, verified);
      open.add(
        socket.once("close", () => open.delete(socket)),
        socket.remoteAddress ?? "",
      );
      return true;
    },
    onRequest(incoming, outgoing) {
      verified.add(getTcpSocket(incoming.socket));
      void handle(incoming, outgoing);
    },
    onHttp2: undefined,
    onRejected(fields) {
      // A liveness probe connects every few seconds, and closes without a handshake.
      if (fields["error"] !== "EOF") warn(fields, "rejected a connection to the agent's port");
    },
  });
}

/**
 * Closes the oldest connection of the busiest address in the busiest network, preferring a connection that has not
 * presented a certificate. If we rejected the new connection instead, anybody could block the port with idle
 * connections.
 */
function evictOne(open: FairPool<Socket>, verified: WeakSet<Socket>): void {
  const busiest = [...open.heaviest];
  const evicted = busiest.find((socket) => !verified.has(socket)) ?? busiest[0];
  if (evicted !== undefined) open.delete(evicted.destroy());
}
