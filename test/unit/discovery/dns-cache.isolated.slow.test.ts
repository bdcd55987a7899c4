/** Compares what the DNS cache charges for its entries with the memory that they take. */
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { Responder } from "#discovery/dns/responder.ts";
import { buildDnsQuery } from "./dns/zone-text.ts";
import { FakeDiscovery } from "./support/fake-discovery.ts";
import { buildLongValue } from "./support/make.ts";
import { getTokenDomain } from "./support/token-label.ts";

const CACHE_BYTES = 12 * 1024 * 1024;

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

async function measureBytes(): Promise<number> {
  // The memory of a buffer is only freed some time after its collection.
  for (let round = 0; round < 3; round++) {
    collectGarbage();
    await setImmediate();
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const buildShortValue = (n: number): string => `infra${n}=http://10.0.${n >> 8}.${n & 255}:2380`;

test.each([
  ["the records of small clusters", 3000, buildShortValue, "nothing.", ["A"]],
  ["the records of clusters with long URLs", 400, buildLongValue, "nothing.", ["A"]],
  ["short answers", 1500, buildShortValue, "a1.", ["A", "AAAA", "TXT", "SRV", "NS", "MX", "ANY", "SOA"]],
  ["long answers", 300, buildLongValue, "_etcd-server._tcp.", ["SRV"]],
])(
  "a cache that is full of %s takes about the memory that it was given",
  async (_title, count, toValue, prefix, types) => {
    const discovery = new FakeDiscovery();
    const domains = Array.from({ length: count }, (_value, at) => {
      const token = at.toString(16).padStart(32, "0");
      discovery.create(token, { size: 3 });
      // No two clusters have the same hosts, because V8 may keep only one copy of equal strings.
      for (let n = 0; n < 3; n++) discovery.register(token, toValue(3 * at + n));
      return getTokenDomain(token);
    });
    const clusters = [...discovery.clusters.values()];
    const byLabel = new Map(
      domains.map((domain, at) => [domain.split(".")[0], JSON.stringify(clusters[at])]),
    );
    // Each read parses a copy, as a store does, so that whatever the cache keeps of it is measured.
    discovery.findByLabel = (label) => Promise.resolve(JSON.parse(byLabel.get(label) ?? ""));
    const zones = {
      zones: ["discovery.internal"],
      allowedDomains: [],
      nameServers: [],
      nameServerAddresses: [],
    };
    const fill = async (): Promise<{ taken: number; charged: number }> => {
      const responder = new Responder({
        ...zones,
        clientPort: 2379,
        tokens: discovery,
        cacheBytes: CACHE_BYTES,
      });
      for (const domain of domains)
        for (const type of types)
          await responder.respond(buildDnsQuery({ name: prefix + domain, type }), "tcp");
      const taken = await measureBytes();
      responder.close();
      return { taken, charged: responder.stats.bytes };
    };

    const { taken, charged } = await fill();
    const share = (taken - (await measureBytes())) / CACHE_BYTES;
    expect(charged).toBeGreaterThan(0.95 * CACHE_BYTES);
    expect(share).toBeGreaterThan(0.6);
    expect(share).toBeLessThan(1.05);
  },
);
