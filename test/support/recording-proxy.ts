/**
 * An HTTP proxy with a password, which sends every host name to 127.0.0.1. If a request reaches a name that nothing
 * else resolves, it must have gone through the proxy.
 */
import { once } from "node:events";
import { createServer, type IncomingMessage, request } from "node:http";
import { createServer as createTlsServer, type ServerOptions } from "node:https";
import { type AddressInfo, connect, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { onTestFinished } from "vitest";

export interface RecordingProxy {
  /** Includes the credentials. */
  readonly url: string;
  /** Such as `CONNECT s3.test:443` or `GET s3.test:80`. */
  readonly requests: string[];
}

/**
 * Starts the proxy.
 * @param tls Makes the proxy itself use TLS.
 */
export async function startRecordingProxy(tls?: ServerOptions): Promise<RecordingProxy> {
  const requests: string[] = [];
  const admit = ({ method, headers }: IncomingMessage): boolean => {
    requests.push(`${method} ${headers.host}`);
    return headers["proxy-authorization"] === `Basic ${btoa("user:p@ss")}`;
  };
  const server = tls === undefined ? createServer() : createTlsServer(tls);
  server.on("request", (incoming, outgoing) => {
    if (!admit(incoming)) {
      outgoing.writeHead(407).end();
      return;
    }
    const { method, headers, url = "" } = incoming;
    const passed = request(url, { method, headers, hostname: "127.0.0.1", agent: false }, (response) =>
      pipeline(response, outgoing.writeHead(response.statusCode ?? 502, response.headers), () => undefined),
    );
    passed.on("error", () => outgoing.destroy());
    incoming.pipe(passed);
  });
  server.on("connect", (incoming, client) => {
    client.on("error", () => undefined);
    if (!admit(incoming)) {
      client.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
      return;
    }
    const upstream = connect(Number(incoming.url?.split(":").at(-1)), "127.0.0.1");
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(client, upstream, client, () => undefined);
  });
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => sockets.add(socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const { port } = server.address() as AddressInfo;
  return { url: `${tls === undefined ? "http" : "https"}://user:p%40ss@127.0.0.1:${port}`, requests };
}
