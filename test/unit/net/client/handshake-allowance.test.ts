/** Every client that retries a connection gets through to a server whose TLS handshakes exceed the client's limit. */
import { readFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { EtcdClient } from "#etcd-api/client/etcd-client.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { HandshakeAllowance } from "#net/client/handshake-allowance.ts";
import { HttpClient } from "#net/client/outside-client.ts";
import { ensureSelfSigned } from "#net/pki/self-signed.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { listenTcp } from "#test/unit/node/peer/support/serve.ts";
import { openWire } from "#test/unit/node/peer/support/wire.ts";

const HANDSHAKE_MS = 7000;
const STEP_MS = 250;
const tls = (): { rejectUnauthorized: false } => ({ rejectUnauthorized: false });

/** Starts a server that needs HANDSHAKE_MS of fake time for each handshake. `served` is the path of its first request. */
async function slowServer(): Promise<{ url: string; served: Promise<string> }> {
  const { certFile, keyFile } = await ensureSelfSigned(
    createTemporaryFolder(),
    ["127.0.0.1"],
    1,
    silentLogger,
  );
  const served = Promise.withResolvers<string>();
  const material = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const server = createSecureServer({ ...material, allowHTTP1: true }, (request, response) => {
    served.resolve(request.url);
    response.end("served");
  });
  stopClock("setTimeout", "clearTimeout");
  const waiting = new Set<unknown>();
  const { port } = await listenTcp((socket) => {
    socket.once("readable", () => {
      setTimeout(() => {
        waiting.delete(socket);
        server.emit("connection", socket);
      }, HANDSHAKE_MS);
      if (waiting.add(socket).size === 1) void passTime();
    });
  });
  async function passTime(): Promise<void> {
    while (waiting.size > 0 && vi.isFakeTimers()) {
      vi.advanceTimersByTime(STEP_MS);
      await setImmediate();
      await setImmediate();
    }
  }
  return { url: `https://127.0.0.1:${port}`, served: served.promise };
}

test("a handshake gets twice as long as the last one lasted, between the caller's limit and 16 s", () => {
  const allowance = new HandshakeAllowance();
  const limits = [2000, 4000, 60_000, 5].map((lastedMs) => {
    allowance.record(lastedMs);
    return allowance.extend(2000);
  });
  expect(limits).toEqual([4000, 8000, 16_000, 2000]);
});

test("a member opens its streams to a peer whose handshakes exceed the dial timeout", async () => {
  const { url, served } = await slowServer();
  const { transport } = await openWire(1n, { tls, dialTimeoutMs: 2000 });
  transport.addPeer(2n, [url]);
  expect(await served).toMatch(/^\/raft\/stream\//);
});

test("the discovery client's second request reaches a service whose handshakes exceed its timeout", async () => {
  const { url } = await slowServer();
  const client = new HttpClient({ tls, dialTimeoutMs: 5000 });
  const request = (): Promise<unknown> => client.request(new URL(url), { method: "GET", timeoutMs: 5000 });
  await expect(request()).rejects.toThrow(/within 5/);
  expect(await request()).toMatchObject({ body: "served" });
});

test("the store client reaches a member whose handshakes exceed the probe's timeout", async () => {
  const { url, served } = await slowServer();
  const client = new EtcdClient({ endpoints: [url], probeKey: "probe", tls: { options: tls } });
  onTestFinished(() => client.close());
  expect(await served).toBe("/etcdserverpb.KV/Range");
});
