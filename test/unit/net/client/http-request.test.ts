import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, describe, expect, onTestFinished, test } from "vitest";
import { silentLogger } from "#lib/log/logger.ts";
import { HttpClient } from "#net/client/outside-client.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";

const servers: Server[] = [];

afterEach(() => {
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    server.close();
  }
});

async function listen(server: Server): Promise<number> {
  servers.push(server.listen(0, "127.0.0.1"));
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}

async function fetchBody(url: string, route: { tls?: { ca: Buffer }; proxyUrl: URL }): Promise<string> {
  const client = new HttpClient({ tls: () => route.tls ?? {}, proxyFor: () => route.proxyUrl });
  return (await client.request(new URL(url), { method: "PUT", body: "value=x", timeoutMs: 5000 })).body;
}

describe("HttpClient with a proxy", () => {
  test("sends the absolute URL, the Host header and the proxy credentials", async () => {
    const proxy = createServer((request, response) => {
      const { host, authorization = "", "proxy-authorization": user } = request.headers;
      response.end([request.method, request.url, host, user, authorization].join(" "));
    });
    const proxyUrl = new URL(`http://me:p%40ss@127.0.0.1:${await listen(proxy)}`);
    expect(await fetchBody("http://discovery.internal:8087/t/1?a=b#c", { proxyUrl })).toBe(
      `PUT http://discovery.internal:8087/t/1?a=b discovery.internal:8087 Basic ${btoa("me:p@ss")} `,
    );
  });

  test("tunnels HTTPS requests with CONNECT, and reports a rejected tunnel", async () => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-proxy-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const files = await ensureSelfSigned(folder, ["discovery.internal"], 1, silentLogger);
    const cert = readFileSync(files.certFile);
    const key = readFileSync(files.keyFile);
    const service = await listen(
      createSecureServer({ cert, key }, (request, response) => request.pipe(response)),
    );
    const asked: string[] = [];
    const proxy = createServer().on("connect", (request, socket) => {
      asked.push(request.url ?? "");
      if (request.url === "discovery.internal:443") {
        const there = connect(service, "127.0.0.1", () => socket.write("HTTP/1.1 200 OK\r\n\r\n"));
        there.pipe(socket).pipe(there);
      } else socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
    });
    const route = { tls: { ca: cert }, proxyUrl: new URL(`http://127.0.0.1:${await listen(proxy)}`) };
    expect(await fetchBody("https://discovery.internal/t", route)).toBe("value=x");
    expect(asked).toEqual(["discovery.internal:443"]);
    await expect(fetchBody("https://elsewhere.internal:1/t", route)).rejects.toThrow(
      "the proxy rejected the connection to elsewhere.internal:1: 403 Forbidden",
    );
  });
});
