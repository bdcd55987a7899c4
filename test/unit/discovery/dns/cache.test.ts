import { describe, expect, test } from "vitest";
import { DnsCache, UNCHANGING } from "#discovery/dns/cache.ts";
import { type QueryHead, readQueryHead } from "#discovery/dns/query.ts";
import type { DnsAnswer } from "#discovery/dns/reply.ts";
import { must } from "#lib/assert.ts";
import { buildDnsQuery } from "./zone-text.ts";

const readHead = (message: Buffer): QueryHead => must(readQueryHead(message), () => "not a query");

/** Caches an answer whose wire format is just the question. */
function keep(cache: DnsCache, name: string, version = UNCHANGING, type = "A"): DnsAnswer {
  const wire = buildDnsQuery({ name, type });
  const answer = { wire, additionalAt: wire.length, serialAt: 0 };
  cache.putAnswer(answer, readHead(wire), version, Number.POSITIVE_INFINITY);
  return answer;
}

function find(cache: DnsCache, name: string, type = "A"): DnsAnswer | undefined {
  const message = buildDnsQuery({ name, type });
  return cache.findAnswer(message, readHead(message));
}

describe("a cached answer", () => {
  test("is found in any letter case, for the same name and type only", () => {
    const cache = new DnsCache();
    const answer = keep(cache, "a.example.com");
    expect(find(cache, "A.Example.COM")).toBe(answer);
    expect(find(cache, "a.example.com", "AAAA")).toBeUndefined();
    for (const other of ["b.example.com", "aa.example.com", "a\\046example.com"])
      expect(find(cache, other)).toBeUndefined();
  });

  test("for a type that we never publish serves all such types, and no other", () => {
    const cache = new DnsCache();
    const answer = keep(cache, "x", UNCHANGING, "TYPE97");
    expect(find(cache, "x", "TYPE65")).toBe(answer);
    for (const type of ["A", "ANY", "OPT", "AXFR", "IXFR"]) expect(find(cache, "x", type)).toBeUndefined();
  });

  test("is replaced by a later one", () => {
    const cache = new DnsCache();
    keep(cache, "a");
    const { bytes } = cache;
    const second = keep(cache, "a");
    expect(find(cache, "a")).toBe(second);
    expect(cache.bytes).toBe(bytes);
  });
});

describe("invalidating a scope", () => {
  test("drops its answers and records, but not the answers that depend on no cluster", () => {
    const cache = new DnsCache();
    keep(cache, "a", cache.getVersion("mine"));
    cache.putRecords("key", [{ names: [], records: [] }], cache.getVersion("mine"));
    const fixed = keep(cache, "c");
    expect(cache.findRecords("key")).toHaveLength(1);
    cache.invalidate("mine");
    expect([find(cache, "a"), cache.findRecords("key"), find(cache, "c")]).toEqual([
      undefined,
      undefined,
      fixed,
    ]);
  });

  test("also drops an answer that was being computed from the old state, and keeps a newer one", () => {
    const cache = new DnsCache();
    const before = cache.getVersion("mine");
    cache.invalidateAll();
    keep(cache, "a", before);
    expect(find(cache, "a")).toBeUndefined();
    const newer = keep(cache, "a", cache.getVersion("mine"));
    keep(cache, "a", before);
    expect(find(cache, "a")).toBe(newer);
  });
});

test("a full cache drops the answers that were used least recently", () => {
  const cache = new DnsCache(10_000);
  const popular = keep(cache, "popular");
  for (let i = 0; i < 500; i++) {
    keep(cache, `n${i}`);
    expect(find(cache, "popular")).toBe(popular);
  }
  expect(find(cache, "n0")).toBeUndefined();
  expect(cache.bytes).toBeLessThanOrEqual(10_000);
  expect(cache.bytes).toBeGreaterThan(9000);
});
