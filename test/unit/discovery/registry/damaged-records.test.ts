/** A damaged record fails its own token and no other, and stays as it is until the operator repairs it. */
import { existsSync } from "node:fs";
import { encode } from "dns-packet";
import { describe, expect, onTestFinished, test } from "vitest";
import { createDnsMetrics, DnsServer } from "#discovery/dns/server.ts";
import { copyRegistry } from "#discovery/registry/copy/copy-registry.ts";
import { SqliteTarget } from "#discovery/registry/copy/sqlite-copy.ts";
import { backUpSqlite } from "#discovery/registry/sqlite/sqlite-backup.ts";
import type { Token } from "#discovery/rules/cluster.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import type { DiscoveryOptions } from "#discovery/service/discovery-options.ts";
import { createDiscovery, type Discovery } from "#discovery/service/service.ts";
import { createLogger } from "#lib/log/logger.ts";
import { addressesIn, optionsFor, tcp } from "../dns/support/running-server.ts";
import { FakeDiscovery } from "../support/fake-discovery.ts";
import { getNodeAddress, HOUR_MS, listClusters, NOW, request } from "../support/make.ts";
import { createSqliteStore, RAW_STORES, type RawStore } from "../support/raw-store.ts";

const DAMAGED = "discovery/damaged" as Token;
const CREATION = { size: 1, caller: { from: "192.0.2.1" } };
const DAMAGE_ERROR = {
  code: "record_damaged",
  message: expect.stringContaining(`hash ${hashToken(DAMAGED)}`),
};

async function start(store: RawStore, options: Partial<DiscoveryOptions> = {}): Promise<Discovery> {
  const registry = await store.open("settings");
  const discovery = await createDiscovery({
    registry,
    now: () => NOW,
    tokenTtlMs: HOUR_MS,
    clusterTtlMs: HOUR_MS,
    gcIntervalMs: 0,
    gcBatchSize: 1,
    ...options,
  });
  onTestFinished(() => discovery.close());
  return discovery;
}

/** Stores two tokens with one member each, and damages the one that is older and expires first. */
async function fill(store: RawStore, damage = (text: string) => text.replace('"size":1', '"size":"one"')) {
  const discovery = await start(store);
  const emptySerial = (await discovery.tokens.readVersion(() => {})).index % 2 ** 32;
  const intact = "discovery/intact" as Token;
  for (const [at, token] of [DAMAGED, intact].entries()) {
    await discovery.createCustom(token, CREATION);
    await discovery.register(request(at + 1, { token }));
  }
  await discovery.close();
  const original = store.readText(DAMAGED);
  const damaged = damage(original);
  store.writeText(DAMAGED, damaged);
  return { intact, original, damaged, emptySerial };
}

describe.for(RAW_STORES)("a damaged record in $name", ({ createStore }) => {
  test.for([
    ["invalid JSON", (text: string) => text.slice(0, -9)],
    ["an unknown kind", (text: string) => text.replace('"open"', '"future"')],
    ["another token's name", (text: string) => text.replace(DAMAGED, "discovery/other")],
  ] as const)("with %s fails every request for its token until it is repaired", async ([, damage]) => {
    const store = createStore();
    const { intact, original, damaged } = await fill(store, damage);
    const discovery = await start(store);
    await expect(discovery.tokens.find(DAMAGED)).rejects.toMatchObject(DAMAGE_ERROR);
    await expect(discovery.register(request(3, { token: DAMAGED }))).rejects.toMatchObject(DAMAGE_ERROR);
    await expect(discovery.deleteToken(DAMAGED)).rejects.toMatchObject(DAMAGE_ERROR);
    await expect(discovery.createCustom(DAMAGED, CREATION)).rejects.toMatchObject(DAMAGE_ERROR);
    expect(await listClusters(discovery)).toMatchObject([{ token: intact }]);
    await discovery.close();
    expect(store.readText(DAMAGED)).toBe(damaged);

    store.writeText(DAMAGED, original);
    expect(await listClusters(await start(store))).toHaveLength(2);
  });

  test.for(["expiry", "purge", "eviction"])(
    "is skipped by the %s that deletes the next token",
    async (job) => {
      const store = createStore();
      const { intact, damaged } = await fill(store);
      let now = NOW + 1;
      const clock = { now: () => now, monotonicNow: () => now };
      if (job === "eviction") {
        const flooded = await start(store, clock);
        await Promise.all(Array.from({ length: 30 }, () => flooded.create(CREATION)));
        await flooded.close();
      }
      const discovery = await start(store, { ...clock, storageBytesMax: 10_000 });
      // Nothing is evicted until the tokens have been counted.
      await discovery.tokens.stats();
      if (job === "expiry") now += 10 * HOUR_MS;
      if (job === "purge")
        await discovery.evictor.purge(
          { olderThanMs: 1, includesProtected: true },
          undefined,
          CREATION.caller,
        );
      if (job === "eviction") await discovery.evictor.evict();
      await discovery.collectExpired();
      await discovery.close();
      expect(store.readText(intact)).not.toContain('"kind":"open"');
      expect(store.readText(DAMAGED)).toBe(damaged);
    },
  );

  test.for(["AXFR", "IXFR"] as const)("is left out of an %s, with a log line and a metric", async (type) => {
    const store = createStore();
    const { emptySerial: serial } = await fill(store);
    const { tokens } = await start(store);
    const lines: string[] = [];
    const logger = createLogger("warn", (line) => lines.push(line));
    const dns = await DnsServer.start(
      optionsFor(new FakeDiscovery(), { tokens, logger, allowTransfer: ["127.0.0.1"] }),
    );
    onTestFinished(() => dns.close());
    const client = await tcp(dns.addresses[0] ?? { host: "", port: 0 });
    const name = "discovery.internal";
    const soa = { type: "SOA", name, data: { mname: name, rname: name, serial } } as const;
    const query = encode({
      type: "query",
      questions: [{ name, type }],
      authorities: type === "IXFR" ? [soa] : [],
    });

    const addresses = addressesIn(await client.ask(query));
    expect(addresses).toContain(getNodeAddress(2));
    expect(addresses).not.toContain(getNodeAddress(1));
    expect(lines.join("")).toMatch(
      new RegExp(`left a damaged token out of a zone transfer.*${hashToken(DAMAGED)}`),
    );
    await expect.poll(() => dns.stats.transfers, { interval: 1 }).toHaveProperty(type.toLowerCase(), 1);
    expect(await createDnsMetrics(dns).metrics()).toMatch(/^quorate_dns_damaged_tokens_total [1-9]/m);
  });

  // A backup of etcd is such a copy too.
  test.for(["registry", "backup"] as const)(
    "fails a copy to a %s, and is named in the error",
    async (purpose) => {
      const store = createStore();
      await fill(store);
      const { path } = createSqliteStore();
      const copy = copyRegistry({
        isLive: true,
        openSource: () => store.openSource(),
        openTarget: () => SqliteTarget.open(path, purpose),
      });
      await expect(copy).rejects.toThrow(hashToken(DAMAGED));
      expect(existsSync(path)).toBe(false);
    },
  );
});

test("a backup of SQLite keeps a damaged record", async () => {
  const store = createSqliteStore();
  const backup = createSqliteStore();
  const { damaged } = await fill(store);
  await backUpSqlite(store.path, backup.path);
  expect(backup.readText(DAMAGED)).toBe(damaged);
});
