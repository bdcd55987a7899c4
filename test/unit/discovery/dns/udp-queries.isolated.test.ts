/** Which UDP queries are answered in a flood, and in which order. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { DnsReply } from "#discovery/dns/reply.ts";
import { Responder } from "#discovery/dns/responder.ts";
import { UdpQueries } from "#discovery/dns/server-udp.ts";
import { FakeDiscovery } from "../support/fake-discovery.ts";
import { buildDnsQuery, formatReply } from "./zone-text.ts";

type Ask = (from: string, name: string) => DnsReply | Promise<DnsReply>;

function setUp(rateLimit = 0): { discovery: FakeDiscovery; queries: UdpQueries; ask: Ask } {
  const discovery = new FakeDiscovery();
  const zones = { zones: ["z"], allowedDomains: [], nameServers: [], nameServerAddresses: [] };
  const queries = new UdpQueries(new Responder({ ...zones, clientPort: 2379, tokens: discovery }), rateLimit);
  return {
    discovery,
    queries,
    ask: (from, name) => queries.answer(buildDnsQuery({ name, type: "A" }), from),
  };
}

function stopClocks(): void {
  vi.useFakeTimers({ toFake: ["performance", "Date"] });
  onTestFinished(() => void vi.useRealTimers());
}

test("a new network's lookup overtakes the backlog of fifty busy networks, and every lookup runs", async () => {
  const { discovery, ask } = setUp();
  const flood = Array.from({ length: 2000 }, (_value, at) =>
    Promise.resolve(ask(`10.0.${at % 50}.1`, `n${at}.z`)),
  );
  await flood[100];
  const before = discovery.reads.length;
  await Promise.all([ask("192.0.2.1", "new.z"), ...flood]);
  expect(discovery.reads).toHaveLength(2001);
  // In the order of arrival, it would wait for about 1,900 others.
  expect(discovery.reads.findIndex((read) => read.includes("new")) - before).toBeLessThan(500);
});

test("a network's excess of lookups is sent to TCP or dropped, while cached answers and other networks are served", async () => {
  stopClocks();
  const { discovery, ask } = setUp();
  await ask("192.0.2.1", "z");
  const gate = Promise.withResolvers<void>();
  discovery.gate = gate.promise;
  const flood = Array.from({ length: 2048 }, (_value, at) =>
    Promise.resolve(ask(`192.0.2.${at % 256}`, `n${at}.z`)),
  );
  expect(formatReply(await ask("192.0.2.1", "excess.z"))).toMatch(/^NOERROR.* tc/i);
  const excess = Array.from({ length: 600 }, () => ask("192.0.2.1", "excess.z"));
  expect(excess.filter((reply) => reply === undefined)).toHaveLength(101);
  expect(ask("192.0.2.1", "z")).toBeInstanceOf(Buffer);
  const other = ask("198.51.100.1", "other.z");
  gate.resolve();
  for (const reply of await Promise.all([other, ...flood])) expect(formatReply(reply)).toMatch(/^NXDOMAIN/);
  expect(formatReply(await ask("192.0.2.1", "excess.z"))).toMatch(/^NXDOMAIN/);
});

test("a flood beyond the rate limit gets only 5,000 truncated replies a second, and other networks get answers", async () => {
  stopClocks();
  const { ask } = setUp(1);
  await ask("10.0.0.1", "z");
  const countReplies = () => Array.from({ length: 1000 }, () => ask("10.0.0.1", "z")).filter(Boolean).length;
  expect(countReplies()).toBe(500);
  expect(formatReply(await ask("10.0.1.1", "z"))).toContain("SOA");
  vi.advanceTimersByTime(50);
  expect(countReplies()).toBe(250);
});

test("a huge datagram is rejected at once, so that it takes no memory in a queue", () => {
  const message = Buffer.concat([buildDnsQuery({ name: "a.z", type: "A" })], 60_000);
  const reply = setUp().queries.answer(message, "192.0.2.1");
  expect(reply instanceof Buffer && formatReply(reply)).toMatch(/^FORMERR/);
});

test("a new network waits at most one round, even if the busy networks have built up credit", async () => {
  let now = 0;
  vi.spyOn(performance, "now").mockImplementation(() => now);
  const answered: string[] = [];
  const replies: unknown[] = [];
  const ask = (from: string): void => void replies.push(queries.answer(Buffer.alloc(12), from));
  const respond = (_message: Buffer, _transport: string, from = ""): undefined => {
    now += 1;
    answered.push(from);
    // Networks that come and go advance the queue's clock, so those that keep waiting build up credit.
    if (answered.length < 1000 && from.startsWith("172."))
      ask(`10.${answered.length >> 8}.${answered.length % 256}.1`);
    if (answered.length === 1000) ask("192.0.2.1");
  };
  const queries = new UdpQueries({ findCachedReply: () => undefined, respond }, 0);
  for (let n = 0; n < 2000; n++) ask(`172.16.${n % 50}.1`);
  while (replies.length > 0) await Promise.all(replies.splice(0));
  expect(answered.indexOf("192.0.2.1") - 1000).toBeLessThan(60);
});
