/** The whole DNS server over real sockets, to test how its parts work together. */

import { createSocket, Socket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import dnsPacket from "dns-packet";
import * as fc from "fast-check";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { DnsServer } from "#discovery/dns/server.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { createLogger } from "#lib/log/logger.ts";
import { findLoopback, loopbackNetwork } from "#test/support/host/features.ts";
import { UNKNOWN_HOST } from "#test/support/host/unknown-host.ts";
import { requireFound } from "#test/support/lab/binaries.ts";
import { getFreePort } from "#test/support/ports.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { FakeDiscovery } from "../support/fake-discovery.ts";
import { getTokenDomain } from "../support/token-label.ts";
import { decode, encodeQuery, isTruncated, readRcode, TcpClient } from "./support/ask.ts";
import { addressesIn, optionsFor, start, tcp, udp } from "./support/running-server.ts";

test.for(["127.0.0.1", "::1"])("UDP and TCP on %s share a port", async (host, context) => {
  requireFound(context, findLoopback(host));
  const { at, dns } = await start({ listen: [{ host, port: 0 }] });
  expect(at.host).toBe(host);
  expect(addressesIn(await udp(at).ask(encodeQuery("infra0.example.com", "A")))).toEqual(["10.0.1.10"]);
  expect(addressesIn(await (await tcp(at)).ask(encodeQuery("infra1.example.com", "A")))).toEqual([
    "10.0.1.11",
  ]);
  expect(dns.stats).toMatchObject({ udpQueries: 1, tcpQueries: 1, tcpConnections: 1 });
});

describe.each(["0.0.0.0", "::", "0.0.0.0 and ::", ":: and 0.0.0.0", "0.0.0.0 and ::1"])(
  "a server on %s",
  (listed) => {
    test.for(["127.0.0.1", "::1"])("answers at %s", async (host, context) => {
      const hosts = listed.split(" and ");
      requireFound(context, findLoopback(host, ...hosts));
      const port = await getFreePort();
      await start({ listen: hosts.map((each) => ({ host: each, port })) });
      const query = encodeQuery("infra0.example.com", "A");
      expect(addressesIn(await (await tcp({ host, port })).ask(query))).toEqual(["10.0.1.10"]);
      expect(addressesIn(await udp({ host, port }).ask(query))).toEqual(["10.0.1.10"]);
    });
  },
);

test.for([["::"], ["::", "0.0.0.0"]].map((hosts) => ({ hosts })))(
  "a server on $hosts listens on IPv4 if the kernel has no IPv6",
  async ({ hosts }) => {
    vi.spyOn(Socket.prototype, "bind").mockImplementationOnce(function (this: Socket) {
      this.emit("error", Object.assign(new Error("no IPv6"), { code: "EAFNOSUPPORT" }));
      return this;
    });
    const port = await getFreePort();
    const { at } = await start({ listen: hosts.map((host) => ({ host, port })) });
    expect(at).toEqual({ host: "0.0.0.0", port });
  },
);

test("the server listens on several addresses, including those of a host name", async (context) => {
  requireFound(context, loopbackNetwork);
  const { dns } = await start({
    listen: [
      { host: "localhost", port: 0 },
      { host: "127.0.0.2", port: 0 },
    ],
  });
  expect(dns.addresses.map(({ host }) => host)).toEqual(expect.arrayContaining(["127.0.0.1", "127.0.0.2"]));
  for (const at of dns.addresses)
    expect(addressesIn(await udp(at).ask(encodeQuery("infra2.example.com", "A")))).toEqual(["10.0.1.12"]);
});

test("an answer reflects every registration that the registry has announced", async () => {
  const { registry, at } = await start();
  const token = "f".repeat(32);
  registry.create(token, { size: 100 });
  const client = udp(at);
  const query = encodeQuery(`_etcd-client._tcp.${getTokenDomain(token)}`, "SRV");
  // Four members fit in 512 bytes.
  for (let i = 1; i <= 4; i++) {
    registry.register(token, `m${i}=http://10.0.2.${i}:2380`);
    expect(decode(await client.ask(query)).answers).toHaveLength(i);
  }
});

test("a registry failure gives SERVFAIL and one log line, and answers resume when it recovers", async () => {
  stopClock();
  const log: Record<string, unknown>[] = [];
  const { registry, at } = await start({
    logger: createLogger("error", (line) => log.push(JSON.parse(line) as Record<string, unknown>)),
  });
  registry.failure = new EnvironmentError("disk_error", "disk on fire");
  const client = udp(at);
  for (let i = 0; i < 5; i++)
    expect(readRcode(await client.ask(encodeQuery("infra0.example.com", "A")))).toBe(2);
  expect(log).toMatchObject([{ msg: "failed to answer DNS queries", error: "disk on fire" }]);
  registry.failure = undefined;
  expect(addressesIn(await client.ask(encodeQuery("infra0.example.com", "A")))).toEqual(["10.0.1.10"]);
});

test("a registry failure aborts a zone transfer", async () => {
  const { registry, at } = await start({ allowTransfer: ["127.0.0.1"] });
  registry.failure = new EnvironmentError("disk_error", "disk on fire");
  const client = await tcp(at);
  expect(await client.ask(encodeQuery("example.com", "AXFR"))).toBeUndefined();
});

test("beyond the rate limit, UDP answers are empty and truncated, and TCP is unaffected", async () => {
  stopClock("Date");
  const { dns, at } = await start({ rateLimit: 5 });
  const client = udp(at);
  let limited = 0;
  for (let i = 0; i < 50; i++) {
    const query = encodeQuery("infra0.example.com", "A");
    const answer = await client.ask(query);
    expect(answer.readUInt16BE(0)).toBe(query.readUInt16BE(0));
    if (!isTruncated(answer)) continue;
    limited++;
    expect(answer.length).toBe(query.length);
    expect(decode(answer).questions).toMatchObject([{ name: "infra0.example.com", type: "A" }]);
  }
  expect(limited).toBe(45);
  expect(dns.stats.rateLimited).toBe(limited);
  expect(addressesIn(await (await tcp(at)).ask(encodeQuery("infra0.example.com", "A")))).toEqual([
    "10.0.1.10",
  ]);
});

test("a rate-limited query with EDNS gets a reply with EDNS, and a malformed one gets FORMERR", async () => {
  stopClock("Date");
  const { at } = await start({ rateLimit: 1 });
  const client = udp(at);
  await client.ask(encodeQuery("infra0.example.com", "A"));
  const opt = {
    type: "OPT" as const,
    name: ".",
    udpPayloadSize: 4096,
    extendedRcode: 0,
    ednsVersion: 0,
    flags: 0,
    flag_do: false,
    options: [],
  };
  const query = dnsPacket.encode({
    type: "query",
    id: 1,
    questions: [{ name: "infra0.example.com", type: "A" }],
    additionals: [opt],
  });
  const limited = await client.ask(query);
  expect(isTruncated(limited)).toBe(true);
  expect(decode(limited).additionals).toMatchObject([{ type: "OPT" }]);
  expect(readRcode(await client.ask(encodeQuery("infra0.example.com", "A").subarray(0, 20)))).toBe(1);
});

describe("NOTIFY", () => {
  const notifyFor = (name: string): Buffer => {
    const message = encodeQuery(name, "SOA");
    message.writeUInt16BE(0x2400, 2);
    return message;
  };

  test.each([
    ["example.com", 0],
    ["other.example", 9],
  ])("for %s gets rcode %d", async (name, rcode) => {
    const { at } = await start();
    const answer = await udp(at).ask(notifyFor(name));
    expect(readRcode(answer)).toBe(rcode);
    expect((answer.readUInt16BE(2) >> 11) & 31).toBe(16 + 4);
  });

  test("is sent to secondaries for all zones at the start, and for a zone that changes", async () => {
    const secondary = createSocket("udp4");
    secondary.bind(0, "127.0.0.1");
    await once(secondary, "listening");
    onTestFinished(() => {
      secondary.close();
    });
    const serials = new Map<string, number>();
    secondary.on("message", (message, from) => {
      const [soa] = decode(message).answers ?? [];
      if (soa?.type === "SOA") serials.set(soa.name, soa.data.serial ?? 0);
      message.writeUInt16BE(0xa400, 2);
      secondary.send(message, from.port, from.address);
    });
    const { registry } = await start({
      secondaries: [{ host: "127.0.0.1", port: secondary.address().port }],
    });
    while (serials.size < 2) await once(secondary, "message");
    registry.create("e".repeat(32), { size: 3 });
    while (serials.get("discovery.internal") !== registry.index) await once(secondary, "message");
    // The cluster has no records in the other zone, so that zone's serial is older.
    expect(serials.get("example.com")).toBeLessThan(registry.index);
  });
});

describe("the DNS server fails to start", () => {
  test("when only the TCP port is in use", async () => {
    const other = createServer();
    // Another program may hold the UDP port with the number of an ephemeral TCP port.
    const port = await getFreePort();
    other.listen(port, "127.0.0.1");
    await once(other, "listening");
    onTestFinished(() => {
      other.close();
    });
    const starting = DnsServer.start(
      optionsFor(new FakeDiscovery(), { listen: [{ host: "127.0.0.1", port }] }),
    );
    await expect(starting).rejects.toThrow(`--listen-dns 127.0.0.1:${port} (TCP): the port is in use`);
  });

  test("when its second address is in use, and releases the first", async (context) => {
    requireFound(context, loopbackNetwork);
    const { at } = await start();
    const registry = new FakeDiscovery();
    const starting = DnsServer.start(
      optionsFor(registry, { listen: [{ host: "127.0.0.3", port: at.port }, at] }),
    );
    await expect(starting).rejects.toThrow(EnvironmentError);
    expect(registry.listeners).toBe(0);
    const next = await DnsServer.start(
      optionsFor(registry, { listen: [{ host: "127.0.0.3", port: at.port }] }),
    );
    await next.close();
  });

  test("on an address that this machine does not have", async () => {
    const starting = DnsServer.start(
      optionsFor(new FakeDiscovery(), { listen: [{ host: "192.0.2.1", port: 0 }] }),
    );
    await expect(starting).rejects.toThrow(
      "--listen-dns 192.0.2.1:0 (UDP): this machine does not have that address",
    );
  });

  test("on a host name that does not resolve", async () => {
    const starting = DnsServer.start(
      optionsFor(new FakeDiscovery(), { listen: [{ host: UNKNOWN_HOST, port: 0 }] }),
    );
    await expect(starting).rejects.toThrow(
      `--listen-dns: "${UNKNOWN_HOST}" is neither an IP address nor a name`,
    );
  });
});

test("the server keeps answering after random bytes over TCP", async () => {
  const { at, dns } = await start();
  for (const bytes of await fc.sample(fc.uint8Array({ minLength: 1, maxLength: 3000 }), { numRuns: 500 })) {
    const client = await TcpClient.open(at);
    client.socket.write(bytes);
    client.socket.end();
    await client.ended;
    client.close();
  }
  expect(addressesIn(await (await tcp(at)).ask(encodeQuery("infra0.example.com", "A")))).toEqual([
    "10.0.1.10",
  ]);
  expect(dns.stats.tcpConnections).toBe(1);
});

test("closing releases the sockets and registry listeners, so that the port can be used again", async () => {
  const registry = new FakeDiscovery();
  const listen = [{ host: "127.0.0.1", port: await getFreePort() }];
  const first = await DnsServer.start(optionsFor(registry, { listen }));
  const [at] = first.addresses;
  const idle = await TcpClient.open(at ?? { host: "", port: 0 });
  await first.close();
  expect(await idle.next()).toBeUndefined();
  expect(registry.listeners).toBe(0);
  const again = await DnsServer.start(optionsFor(registry, { listen: first.addresses }));
  expect(again.addresses).toEqual(first.addresses);
  await again.close();
  idle.close();
});

test("a cluster's domain is its own if that is served, or else its name in the first zone", async () => {
  const { registry, dns, at } = await start({ zones: ["D.test.", "longer.zone.test"] });
  const [cluster] = registry.clusters.values();
  if (cluster === undefined) throw new Error("the registry is empty");
  expect(dns.getDomain(cluster)).toBe("example.com");
  const domain = dns.getDomain({ ...cluster, settings: { domain: "no-longer-allowed.test" } });
  expect(domain).toMatch(/^\w+\.d\.test$/);
  expect(decode(await udp(at).ask(encodeQuery(`_etcd-server._tcp.${domain}`, "SRV"))).answers).toHaveLength(
    3,
  );
});
