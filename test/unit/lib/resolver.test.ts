import systemDns from "node:dns/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { DnsServer } from "#discovery/dns/server.ts";
import { silentLogger } from "#lib/log/logger.ts";
import {
  describeLookupFailure,
  lastingResolver,
  resolveWithNameServers,
  resolveWithSystem,
  systemResolver,
  useNameServers,
} from "#lib/resolver.ts";
import { dial } from "#net/client/dial.ts";
import { toDialTarget } from "#net/client/dial-target.ts";
import { FakeDiscovery } from "../discovery/support/fake-discovery.ts";

const TOKEN = "a".repeat(32);

test("the system resolver returns an IP address unchanged", async () => {
  expect(await systemResolver.addresses("192.0.2.1")).toEqual(["192.0.2.1"]);
  expect(await systemResolver.addresses("::1")).toEqual(["::1"]);
});

test("the system resolver resolves localhost to loopback addresses", async () => {
  const found = await systemResolver.addresses("localhost");
  expect(found.every((address) => ["127.0.0.1", "::1"].includes(address))).toBe(true);
});

test("an SRV lookup of a malformed name fails with an error that names it", async () => {
  const error: unknown = await systemResolver.services("_x._tcp..").catch((caught: unknown) => caught);
  expect(describeLookupFailure("_x", error)).toMatch(/^lookup _x: /);
});

/** Serves one token, with a member at 127.0.0.1, as the process's name server. */
async function useService(host = "127.0.0.1") {
  const discovery = new FakeDiscovery();
  discovery.create(TOKEN, { size: 1, domain: "a.test" });
  discovery.register(TOKEN, "m=http://127.0.0.1:2380");
  const zones = { zones: ["z.test"], allowedDomains: ["a.test"], nameServers: [], nameServerAddresses: [] };
  const limits = { rateLimit: 0, secondaries: [], allowTransfer: [] };
  const listen = [{ host: "127.0.0.1", port: 0 }];
  const dns = await DnsServer.start({
    ...zones,
    ...limits,
    listen,
    clientPort: 2379,
    tokens: discovery,
    logger: silentLogger,
  });
  let closed: Promise<void> | undefined;
  const close = (): Promise<void> => (closed ??= dns.close());
  useNameServers([{ host, port: dns.addresses[0]?.port ?? 0 }]);
  onTestFinished(() => close().then(() => useNameServers([])));
  return { discovery, close };
}

test("a name server answers for its records and their targets, and the system for other names", async () => {
  await useService("localhost");
  expect(await systemResolver.services("_etcd-server._tcp.a.test")).toMatchObject([{ target: "m.a.test" }]);
  expect(await systemResolver.addresses("m.a.test")).toEqual(["127.0.0.1"]);
  expect(await resolveWithNameServers("refused.test")).toEqual([]);
  expect(await systemResolver.addresses("LOCALHOST")).toEqual(await resolveWithSystem("localhost"));
});

test("a host keeps its last address after its token is deleted, and while the name server is down", async () => {
  const { discovery, close } = await useService();
  await systemResolver.addresses("m.a.test");
  for (const fault of [() => Promise.resolve(discovery.delete(TOKEN)), close]) {
    await fault();
    await systemResolver.addresses("m.a.test");
    expect(await resolveWithNameServers("m.a.test").catch(() => [])).toEqual([]);
    expect(await systemResolver.addresses("m.a.test")).toEqual(["127.0.0.1"]);
  }
});

test.each([
  ["fails", () => Promise.reject(new Error("EAI_AGAIN"))],
  ["hangs", (isBack: Promise<never>) => isBack],
])("the lasting resolver keeps a host's address while the system's resolver %s", async (_how, fail) => {
  onTestFinished(() => useNameServers([]));
  const lookUp = vi.spyOn(systemDns, "lookup");
  const serve = (address: string): void => void lookUp.mockResolvedValue([{ address, family: 4 }] as never);
  serve("192.0.2.1");
  await lastingResolver.addresses("m.a.test");
  serve("192.0.2.2");
  expect(await lastingResolver.addresses("m.a.test")).toEqual(["192.0.2.2"]);

  const outage = Promise.withResolvers<never>();
  outage.promise.catch(() => undefined);
  lookUp.mockClear().mockImplementation(() => fail(outage.promise));
  const found = await Promise.all([1, 2, 3].map(() => lastingResolver.addresses("m.a.test")));
  expect([new Set(found.flat()), lookUp.mock.calls.length]).toEqual([new Set(["192.0.2.2"]), 1]);

  outage.reject(new Error("EAI_AGAIN"));
  await expect(lastingResolver.addresses("new.a.test")).rejects.toThrow("EAI_AGAIN");
  serve("192.0.2.3");
  await expect.poll(() => lastingResolver.addresses("m.a.test")).toEqual(["192.0.2.3"]);
});

test("a connection resolves its host at the name server, and fails for a host that nobody has", async () => {
  await useService();
  const getDialError = (host: string): Promise<unknown> =>
    dial(toDialTarget(new URL(`http://${host}:1`)), {}).catch((error: unknown) => error);
  expect(await getDialError("m.a.test")).toMatchObject({ address: "127.0.0.1" });
  expect(await getDialError(`${"x".repeat(64)}.a.test`)).toMatchObject({ syscall: "getaddrinfo" });
});

test("a host follows its name server to a new address", async () => {
  const { discovery } = await useService();
  await systemResolver.addresses("m.a.test");
  discovery.remove(TOKEN, "m");
  discovery.register(TOKEN, "m=http://127.0.0.8:2380");
  await expect.poll(() => systemResolver.addresses("m.a.test")).toEqual(["127.0.0.8"]);
});
