/** Dialing peers: TLS, socket files and reused connections. */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { getVersion } from "#etcd-api/peers/peer-requests.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";
import { MessageType, proposal, raftMessage } from "#raft/message.ts";
import { listen, listenTcp } from "#test/unit/node/peer/support/serve.ts";
import { heartbeat, openWire } from "#test/unit/node/peer/support/wire.ts";

const VERSION = '{"etcdserver":"3.5.16","etcdcluster":"3.5.0"}';
const respondWithVersion: RequestListener = (_request, response) => response.end(VERSION);

function folder(): string {
  const path = mkdtempSync(join(tmpdir(), "quorate-peer-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

test("peers are dialed over TLS with certificates loaded for each request", async () => {
  const files = await ensureSelfSigned(folder(), ["127.0.0.1"], 1, silentLogger);
  const cert = readFileSync(files.certFile);
  const key = readFileSync(files.keyFile);
  const port = await listen(createTlsServer({ cert, key }, respondWithVersion));
  const url = `https://127.0.0.1:${port}`;
  let loads = 0;
  const tls = (): { readonly ca: Buffer } => {
    loads += 1;
    return { ca: cert };
  };
  for (let i = 1; i <= 2; i += 1) {
    expect(await getVersion(url, { tls, timeoutMs: 5_000 })).toMatchObject({ server: "3.5.16" });
    expect(loads).toBe(i);
  }
  await expect(getVersion(url, { tls: undefined, timeoutMs: 5_000 })).rejects.toThrow(
    /self-signed certificate$/,
  );
  await expect(getVersion(url.replace("https", "http"), { tls, timeoutMs: 5_000 })).rejects.toThrow(
    "hang up",
  );
});

test.for(["unix", "unixs"] as const)("peers are dialed through a %s socket file", async (scheme) => {
  const dir = folder();
  const path = join(dir, "localhost:2380");
  const files = await ensureSelfSigned(dir, ["localhost"], 1, silentLogger);
  const ca = readFileSync(files.certFile);
  const server =
    scheme === "unix"
      ? createServer(respondWithVersion)
      : createTlsServer({ cert: ca, key: readFileSync(files.keyFile) }, respondWithVersion);
  await new Promise<void>((resolve) => {
    server.listen(path, resolve);
  });
  onTestFinished(() => void server.close());
  const tls = (): { readonly ca: Buffer; readonly servername: string } => ({ ca, servername: "localhost" });
  expect(await getVersion(`${scheme}://${path}`, { tls, timeoutMs: 5_000 })).toMatchObject({
    server: "3.5.16",
  });
});

test("a stalled TLS handshake with a peer fails at the dial timeout", async () => {
  const lines: string[] = [];
  const logger = createLogger("debug", (line) => lines.push(line));
  const one = await openWire(1n, { dialTimeoutMs: 150, logger });
  const { port } = await listenTcp((socket) => socket.resume());
  one.transport.addPeer(2n, [`https://127.0.0.1:${port}`]);
  one.transport.send([heartbeat(one, { id: 2n })]);
  await one.sink.waitUntil("the loss", () => one.sink.unreachable.length > 0);
  expect(lines.join("")).toContain(`no connection to https://127.0.0.1:${port} within 150 ms`);
});

test("a message is sent again when the peer has closed the reused connection", async () => {
  const one = await openWire(1n);
  const seen: string[] = [];
  const port = await listen(
    createServer((request, response) => {
      if (request.url !== "/raft") {
        response.writeHead(404).end();
        return;
      }
      const connection = String(request.socket.remotePort);
      const isSecond = seen.includes(connection);
      seen.push(connection);
      if (isSecond) request.socket.destroy();
      else response.writeHead(204).end();
      one.sink.notifyWaiters();
    }),
  );
  one.transport.addPeer(2n, [`http://127.0.0.1:${port}`]);
  const { sentBytes } = one.stats.getCounters(2n);
  one.transport.send([heartbeat(one, { id: 2n })]);
  await one.sink.waitUntil(
    "the first",
    () => one.stats.getCounters(2n).sentBytes > sentBytes || checkAgainSoon(),
  );
  const first = one.stats.getCounters(2n).sentBytes;
  one.transport.send([heartbeat(one, { id: 2n })]);
  await one.sink.waitUntil(
    "the second",
    () => one.stats.getCounters(2n).sentBytes > first || checkAgainSoon(),
  );
  expect(seen).toEqual([seen[0], seen[0], expect.any(String)]);
  expect(one.sink.unreachable).toEqual([]);

  /** Schedules another check of the condition, because the sink is not notified when a peer accepts a message. */
  function checkAgainSoon(): boolean {
    setTimeout(() => one.sink.notifyWaiters(), 5);
    return false;
  }
});

test("a proposal is not sent again after a broken connection, since it could be applied twice", async () => {
  const one = await openWire(1n);
  let taken = 0;
  const port = await listen(
    createServer((request, response) => {
      if (request.url !== "/raft") response.writeHead(404).end();
      else if (taken === 0) {
        taken += 1;
        response.writeHead(204).end();
      } else {
        request.resume();
        request.on("end", () => {
          taken += 1;
          request.socket.destroy();
        });
      }
    }),
  );
  one.transport.addPeer(2n, [`http://127.0.0.1:${port}`]);
  one.transport.send([heartbeat(one, { id: 2n })]);
  await expect.poll(() => one.stats.getCounters(2n).sentBytes).toBeGreaterThan(0);
  const entries = [proposal(new Uint8Array(1))];
  one.transport.send([raftMessage(MessageType.prop, one.id, 2n, 0, { entries })]);
  await one.sink.waitUntil("the loss", () => one.sink.unreachable.length > 0);
  expect(taken).toBe(2);
});
