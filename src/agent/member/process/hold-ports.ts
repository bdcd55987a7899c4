/** Listens on a member's ports before it runs, so that other machines can check that they reach them. */
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import type { MemberSettings } from "../settings/agent-settings.ts";

/**
 * The greeting is neither HTTP nor TLS, so that nobody mistakes this machine for a dead member that used to have its
 * address.
 */
const GREETING = "quorate: no member runs here yet\n";
/** Connections to one port beyond this number are dropped. */
const CONNECTIONS_MAX = 256;

/** Implements `MemberProgram.holdPeerPorts`. */
export async function holdPorts<T>(
  urls: MemberSettings["listenPeerUrls"],
  work: () => Promise<T>,
): Promise<T | undefined> {
  if (urls.some(({ scheme }) => scheme === "unix" || scheme === "unixs")) return undefined;
  const sockets = new Set<Socket>();
  const greet = (socket: Socket): void => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    socket.on("error", () => socket.destroy());
    socket.resume().end(GREETING);
  };
  const servers = urls.map(({ host, port }) => {
    const server = createServer(greet);
    server.maxConnections = CONNECTIONS_MAX;
    // In Go, 0.0.0.0 includes IPv6, and localhost prefers IPv4.
    if (host === "0.0.0.0") return server.listen(port);
    return server.listen(port, host === "localhost" ? "127.0.0.1" : host);
  });
  try {
    const opened = await Promise.allSettled(servers.map((server) => once(server, "listening")));
    return opened.every(({ status }) => status === "fulfilled") ? await work() : undefined;
  } finally {
    for (const socket of sockets) socket.destroy();
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }
}
