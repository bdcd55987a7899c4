/** A server on a port of 127.0.0.1 that ends with the test. */
import { once } from "node:events";
import type { Server } from "node:http";
import { type AddressInfo, createServer, type Socket, type Server as TcpServer } from "node:net";
import { onTestFinished } from "vitest";

/** @returns the port. */
export async function listen(server: TcpServer | Server): Promise<number> {
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => {
    if ("closeAllConnections" in server) server.closeAllConnections();
    server.close();
  });
  return (server.address() as AddressInfo).port;
}

/** A server without HTTP. @returns its port and the connections that are open. */
export async function listenTcp(
  accept: (socket: Socket) => void,
): Promise<{ readonly port: number; readonly sockets: ReadonlySet<Socket> }> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    // Connections that break are what the tests are about.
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
