/** Binding to addresses, and the errors when that fails. */

import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { formatRemoteAddress, joinHostPort } from "#lib/host-port.ts";
import { identifyClient } from "#lib/limits/client.ts";
import { getBoundAddress, type ListenAddress, listen } from "#net/server/listen.ts";
import { findLoopback, ipv6Loopback } from "#test/support/host/features.ts";
import { UNKNOWN_HOST } from "#test/support/host/unknown-host.ts";
import { requireFound } from "#test/support/lab/binaries.ts";

async function open(address: ListenAddress, reusePort = false): Promise<Server> {
  const server = createServer();
  await listen(server, { address, namedBy: "--flag URL", reusePort });
  onTestFinished(() => {
    server.close();
  });
  return server;
}

const getPort = (server: Server): number => Number(getBoundAddress(server).split(":").at(-1));

function emptyFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate-listen-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

test("listen binds an IPv4 address, and prefers IPv4 for a host name", async () => {
  expect(getBoundAddress(await open({ host: "127.0.0.1", port: 0 }))).toMatch(/^127\.0\.0\.1:\d+$/);
  expect(getBoundAddress(await open({ host: "localhost", port: 0 }))).toMatch(/^127\.0\.0\.1:\d+$/);
  expect([joinHostPort("::", 1), joinHostPort("a.test", 1)]).toEqual(["[::]:1", "a.test:1"]);
});

test("listen binds an IPv6 address", async (context) => {
  requireFound(context, ipv6Loopback);
  expect(getBoundAddress(await open({ host: "::1", port: 0 }))).toMatch(/^\[::1\]:\d+$/);
});

test("listen explains a port in use, a foreign address and an unknown host", async () => {
  const port = getPort(await open({ host: "127.0.0.1", port: 0 }));
  await expect(open({ host: "127.0.0.1", port })).rejects.toThrow(
    /^cannot listen on --flag URL: the port is in use, probably by .* or choose another port with --flag$/,
  );
  await expect(open({ host: "192.0.2.1", port: 0 })).rejects.toThrow(
    "this machine does not have that address",
  );
  await expect(open({ host: UNKNOWN_HOST, port: 0 })).rejects.toThrow(
    /the name has no address|cannot be looked up now/,
  );
});

test("a port can be shared only if every listener sets reusePort", async () => {
  const port = getPort(await open({ host: "127.0.0.1", port: 0 }, true));
  await open({ host: "127.0.0.1", port }, true);
  await expect(open({ host: "127.0.0.1", port })).rejects.toThrow("the port is in use");
});

test("a socket file is removed on close, and a stale one is replaced", async () => {
  const path = join(emptyFolder(), "localhost:2379");
  const first = await open({ path });
  expect(getBoundAddress(first)).toBe(path);
  await expect(open({ path })).rejects.toThrow("another program listens on that socket file");
  await new Promise((resolve) => first.close(resolve));
  expect(existsSync(path)).toBe(false);

  // Create what a killed program leaves behind: a socket file on which nothing listens.
  const { spawnSync } = await import("node:child_process");
  const leave = `require("net").createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, 9))`;
  spawnSync(process.execPath, ["-e", leave]);
  expect(existsSync(path)).toBe(true);
  await open({ path });
});

test("listen rejects a socket path that is a regular file or lies in a missing directory", async () => {
  const folder = emptyFolder();
  const path = join(folder, "data");
  writeFileSync(path, "precious");
  await expect(open({ path })).rejects.toThrow("the file exists and is not a socket");
  await expect(open({ path: join(folder, "none", "s") })).rejects.toThrow(
    /cannot listen on --flag URL: (the socket's directory does not exist|permission denied)/,
  );
});

test.for([
  ["127.0.0.1", "127.0.0.0/24"],
  ["::1", "::/48"],
] as const)("0.0.0.0 accepts a client from %s under its own address", async ([host, network], context) => {
  requireFound(context, findLoopback(host));
  const server = await open({ host: "0.0.0.0", port: 0 });
  const accepted = once(server, "connection");
  const client = connect(getPort(server), host);
  onTestFinished(() => void client.destroy());
  await once(client, "connect");
  const [socket] = (await accepted) as [Socket];
  expect(formatRemoteAddress(socket)).toBe(joinHostPort(host, client.localPort ?? 0));
  expect(identifyClient(socket.remoteAddress ?? "").network).toBe(network);
});

test.each(["0.0.0.0", "::"])("%s listens on IPv4 if the machine has no IPv6", async (host) => {
  const server = createServer();
  onTestFinished(() => void server.close());
  vi.spyOn(server, "listen").mockImplementationOnce(() => {
    process.nextTick(() =>
      server.emit("error", Object.assign(new Error("no IPv6"), { code: "EAFNOSUPPORT" })),
    );
    return server;
  });
  await listen(server, { address: { host, port: 0 }, namedBy: "--flag URL" });
  expect(server.address()).toMatchObject({ address: "0.0.0.0" });
});
