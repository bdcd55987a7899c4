/** Several threads answer UDP. Clients must not notice, and never get a stale answer. */

import { expect, onTestFinished, test } from "vitest";
import { type DnsOptions, DnsServer } from "#discovery/dns/server.ts";
import { EnvironmentError } from "#lib/errors.ts";
import type { HostPort } from "#lib/host-port.ts";
import { createLogger, silentLogger } from "#lib/log/logger.ts";
import {
  decode,
  encodeQuery,
  isTruncated,
  readRcode,
  TcpClient,
  UdpClient,
} from "#test/discovery/dns/support/ask.ts";
import { FakeDiscovery } from "#test/discovery/support/fake-discovery.ts";
import { getTokenDomain } from "#test/discovery/support/token-label.ts";
import { getFreePort } from "#test/support/ports.ts";
import { stopClock } from "#test/support/stop-clock.ts";

const TOKEN = "0123456789abcdef0123456789abcdef";
/** Enough source ports to reach every thread. */
const CLIENTS = 16;

async function buildOptions(registry: FakeDiscovery, changed: Partial<DnsOptions> = {}): Promise<DnsOptions> {
  return {
    // Another program could take an ephemeral port while the threads start.
    listen: [{ host: "127.0.0.1", port: await getFreePort() }],
    zones: ["discovery.internal"],
    allowedDomains: ["example.com"],
    clientPort: 2379,
    rateLimit: 0,
    udpThreads: 2,
    secondaries: [],
    allowTransfer: [],
    nameServers: [],
    nameServerAddresses: [],
    discovery: registry,
    logger: silentLogger,
    ...changed,
  };
}

interface Running {
  readonly registry: FakeDiscovery;
  readonly dns: DnsServer;
  readonly at: HostPort;
  readonly clients: readonly UdpClient[];
}

async function start(changed: Partial<DnsOptions> = {}): Promise<Running> {
  const registry = new FakeDiscovery();
  registry.createExample(TOKEN, 3, "example.com");
  const dns = await DnsServer.start(await buildOptions(registry, changed));
  onTestFinished(() => dns.close());
  const at = dns.addresses[0] ?? { host: "", port: 0 };
  const clients = Array.from({ length: CLIENTS }, () => new UdpClient(at));
  onTestFinished(() => {
    for (const client of clients) client.close();
  });
  return { registry, dns, at, clients };
}

test("every thread's answer reflects every registration that the registry has announced", async () => {
  const { registry, clients } = await start();
  for (let round = 0; round < 50; round++) {
    const token = round.toString(16).padStart(32, "0");
    registry.create(token, { size: 4 });
    const query = encodeQuery(`_etcd-server._tcp.${getTokenDomain(token)}`, "SRV");
    for (let members = 1; members <= 3; members++) {
      // Every thread must have cached the old answer before the change.
      await Promise.all(clients.map((client) => client.ask(query)));
      registry.register(token, `m${members}=http://10.0.2.${members}:2380`);
      const answers = await Promise.all(clients.map((client) => client.ask(query)));
      expect(answers.map((answer) => decode(answer).answers?.length)).toEqual(clients.map(() => members));
    }
  }
});

test("every thread answers with the serial of the latest change", async () => {
  const { registry, clients } = await start();
  for (let i = 0; i < 20; i++) {
    registry.create((0xa000 + i).toString(16).padStart(32, "0"), { size: 3 });
    const answers = await Promise.all(
      clients.map((client) => client.ask(encodeQuery("discovery.internal", "SOA"))),
    );
    for (const answer of answers)
      expect(decode(answer).answers).toMatchObject([{ data: { serial: registry.index } }]);
  }
});

test("a registry failure gives SERVFAIL on every thread and one log line, until it recovers", async () => {
  stopClock();
  const log: Record<string, unknown>[] = [];
  const logger = createLogger("error", (line) => log.push(JSON.parse(line) as Record<string, unknown>));
  const { registry, clients } = await start({ logger });
  registry.failure = new EnvironmentError("disk_error", "disk on fire");
  const query = encodeQuery("infra0.example.com", "A");
  const failed = await Promise.all(clients.map((client) => client.ask(query)));
  expect(failed.map(readRcode)).toEqual(clients.map(() => 2));
  expect(log).toMatchObject([{ msg: "failed to answer DNS queries", error: "disk on fire" }]);
  registry.failure = undefined;
  const found = await Promise.all(clients.map((client) => client.ask(query)));
  expect(found.map(readRcode)).toEqual(clients.map(() => 0));
});

test("a client network has one rate limit across all threads", async () => {
  const { dns, clients } = await start({ rateLimit: 10 });
  const startedAt = Date.now();
  let whole = 0;
  for (let round = 0; round < 10; round++) {
    const answers = await Promise.all(
      clients.map((client) => client.ask(encodeQuery("infra0.example.com", "A"))),
    );
    whole += answers.filter((answer) => !isTruncated(answer)).length;
  }
  const seconds = Math.ceil((Date.now() - startedAt) / 1000);
  // The upper bound has some slack, because threads that count at the same instant can each let one more answer
  // through.
  expect(whole).toBeGreaterThanOrEqual(10);
  expect(whole).toBeLessThanOrEqual(10 + seconds * 10 + 10);
  expect(dns.stats).toMatchObject({ udpQueries: 10 * CLIENTS, rateLimited: 10 * CLIENTS - whole });
});

test("a port in use is detected, although the threads share their own port", async () => {
  const { at } = await start();
  const second = DnsServer.start(await buildOptions(new FakeDiscovery(), { listen: [at] }));
  await expect(second).rejects.toThrow(`--listen-dns 127.0.0.1:${at.port} (UDP): the port is in use`);
});

test("closing stops the threads, and releases the port and the registry listeners", async () => {
  const registry = new FakeDiscovery();
  const first = await DnsServer.start(await buildOptions(registry));
  const at = first.addresses[0] ?? { host: "", port: 0 };
  const idle = await TcpClient.open(at);
  await first.close();
  expect(await idle.next()).toBeUndefined();
  idle.close();
  expect(registry.listeners).toBe(0);
  const alone = await DnsServer.start(await buildOptions(registry, { listen: [at], udpThreads: 0 }));
  await alone.close();
});
