/** Tests the limits on TLS handshakes, which neither the scheduler nor the slots can see. */
import { once } from "node:events";
import { Duplex } from "node:stream";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { expect, test } from "vitest";
import { SIZES } from "#discovery/config/memory-plan.ts";
import { MemoryBudget } from "#lib/limits/memory-budget.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { openServerTls } from "#net/pki/server-tls.ts";
import { makeAuthority } from "#test/support/certificates.ts";
import { openServer } from "#test/unit/discovery/http/socket.ts";

const MIB = 1024 * 1024;
const CLIENT = { rejectUnauthorized: false };

async function serve(hardBytes: number) {
  const budget = new MemoryBudget({ softBytes: hardBytes, hardBytes, sizes: SIZES }, silentLogger);
  const tls = openServerTls(
    { files: makeAuthority().issue("service"), trustedCaFile: undefined },
    silentLogger,
  );
  return { ...(await openServer({}, { tls, budget })), budget };
}

/** Returns the first record that Node's client sends. */
function recordHello(options: ConnectionOptions): Promise<Buffer> {
  return new Promise((resolve) => {
    connect({ ...options, socket: new Duplex({ read() {}, write: resolve }) });
  });
}

/** The client only sends a key for its first group, which the service does not accept. */
const NEEDS_RETRY = { ecdhCurve: "ffdhe4096:X25519" };

test.for([
  ["TLS 1.2", { maxVersion: "TLSv1.2" }],
  ["Node's defaults", {}],
  ["the groups of etcd 3.5", { ecdhCurve: "X25519:P-256:P-384:P-521" }],
  ["a key for P-256", { ecdhCurve: "P-256:P-384:X25519" }],
  ["a key for P-384", { ecdhCurve: "P-384:P-256:X25519" }],
] as const)("a handshake with %s only costs the fixed charges", async ([, options]) => {
  const server = await serve(MIB / 8);
  const wire = await server.connect({ ...CLIENT, ...options });
  wire.write("GET /readyz HTTP/1.1\r\nHost: q\r\n\r\n");
  expect(await wire.waitFor(/\r\n\r\n/)).toContain("200 OK");
});

test("a long ClientHello is charged for what OpenSSL can make of it, until its connection closes", async () => {
  const { budget, ...server } = await serve(10 * MIB);
  const ALPNProtocols = ["http/1.1", ...Array.from({ length: 50 }, () => "x".repeat(250))];
  const wire = await server.connect({ ...CLIENT, ALPNProtocols });
  wire.write("GET /readyz HTTP/1.1\r\nHost: q\r\n\r\n");
  await wire.waitFor(/200 OK/);
  expect(budget.bytes).toBeGreaterThan(45 * 50 * 250);
  wire.socket.destroy();
  await expect.poll(() => budget.bytes).toBe(0);
});

test.for([
  ["the rest of its ClientHello", () => Promise.resolve(Buffer.from("16030100060100ffff0303", "hex"))],
  ["a second ClientHello", () => recordHello(NEEDS_RETRY)],
] as const)("a client that has yet to send %s is charged for the largest one", async ([, getRecord]) => {
  const server = await serve(10 * MIB);
  const { socket } = await server.connect();
  socket.write(await getRecord());
  await expect.poll(() => server.budget.bytes).toBeGreaterThan(4 * MIB);
});

test("a client that is asked for a second ClientHello connects, and that charge then ends", async () => {
  const server = await serve(10 * MIB);
  await server.connect({ ...CLIENT, ...NEEDS_RETRY });
  await expect.poll(() => server.budget.bytes).toBeLessThan(MIB / 8);
  expect(server.budget.accounts.size).toBe(1);
});

test("a client cannot renegotiate", async () => {
  const server = await serve(MIB);
  const { socket } = await server.connect({ ...CLIENT, maxVersion: "TLSv1.2" });
  (socket as TLSSocket).renegotiate(CLIENT, () => undefined);
  await expect(once(socket, "secure")).rejects.toThrow("no renegotiation");
});
