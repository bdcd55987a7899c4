/** A server on a port of 127.0.0.1 that ends with the test. */
import { once } from "node:events";
import type { Server } from "node:http";
import { type AddressInfo, createServer, type Socket, type Server as TcpServer } from "node:net";
import { onTestFinished } from "vitest";

/** Listens on a free port, and returns it. */
export async function listen(server: TcpServer | Server): Promise<number> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => {
    if ("closeAllConnections" in server) server.closeAllConnections();
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

/** Starts a plain TCP server. Returns its port and its open connections. */
export async function listenTcp(
  accept: (socket: Socket) => void,
): Promise<{ readonly port: number; readonly sockets: ReadonlySet<Socket> }> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    // The tests break connections on purpose.
    socket.on("error", () => undefined);
    socket.on("close", () => sockets.delete(socket));
    accept(socket);
  });
  const port = await listen(server);
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  return { port, sockets };
}
