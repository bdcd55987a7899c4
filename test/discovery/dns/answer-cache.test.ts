import { describe, expect, test } from "vitest";
import { AnswerCache, createScopes, UNCHANGING } from "#discovery/dns/answer-cache.ts";
import type { DnsAnswer } from "#discovery/dns/reply.ts";
import { buildDnsQuery } from "./zone-text.ts";

const buildQuery = (name: string, type = "A"): Buffer => buildDnsQuery({ name, type });
/** Builds an answer whose wire format is just the question and some padding. */
const answerTo = (message: Buffer, padding = 0): DnsAnswer => {
  const wire = Buffer.concat([
    Buffer.from(message.toString("latin1").toLowerCase(), "latin1"),
    Buffer.alloc(padding),
  ]);
  return { wire, additionalAt: wire.length, serialAt: 0 };
};

function keep(cache: AnswerCache, message: Buffer, scope = UNCHANGING, denied = false): DnsAnswer {
  const answer = answerTo(message);
  cache.put(answer, message.length, scope, cache.getGeneration(scope), denied);
  return answer;
}

describe("a cached answer", () => {
  test("is found in any letter case, for the same type and class only", () => {
    const cache = new AnswerCache(createScopes(1));
    const answer = keep(cache, buildQuery("a.example.com"));
    expect(cache.find(buildQuery("A.Example.COM"), 31)).toBe(answer);
    expect(cache.find(buildQuery("a.example.com", "AAAA"), 31)).toBeUndefined();
    expect(cache.find(buildDnsQuery({ name: "a.example.com", type: "A", class: 3 }), 31)).toBeUndefined();
    expect(cache.find(buildQuery("b.example.com"), 31)).toBeUndefined();
    expect(cache.find(buildQuery("aa.example.com"), 32)).toBeUndefined();
  });

  test("for type 97 is not found for type 65, although the bytes differ only as `a` and `A` do", () => {
    const cache = new AnswerCache(createScopes(1));
    keep(cache, buildQuery("x", "TYPE97"));
    expect(cache.find(buildQuery("x", "TYPE65"), 19)).toBeUndefined();
  });

  test("is replaced by a later one", () => {
    const cache = new AnswerCache(createScopes(1));
    const message = buildQuery("a");
    keep(cache, message);
    const second = keep(cache, message);
    expect(cache.find(message, message.length)).toBe(second);
    expect(cache.bytes).toBe(message.length);
  });

  test("may have the largest message size", () => {
    const cache = new AnswerCache(createScopes(1));
    const message = buildQuery("a");
    cache.put(answerTo(message, 65_535), message.length, UNCHANGING, 0, false);
    expect(cache.find(message, message.length)).toBeDefined();
    expect(cache.bytes).toBeGreaterThanOrEqual(65_535);
  });
});

describe("invalidating a scope", () => {
  test("drops the answers of its scope and no others", () => {
    const cache = new AnswerCache(createScopes(1));
    const mine = cache.getScope("mine");
    const other = cache.getScope("other");
    const kept = keep(cache, buildQuery("b"), other);
    keep(cache, buildQuery("a"), mine);
    const still = keep(cache, buildQuery("c"));
    cache.invalidate(mine);
    expect(cache.find(buildQuery("a"), 19)).toBeUndefined();
    expect(cache.find(buildQuery("b"), 19)).toBe(kept);
    expect(cache.find(buildQuery("c"), 19)).toBe(still);
  });

  test("also drops an answer that was being computed from the old state", () => {
    const cache = new AnswerCache(createScopes(1));
    const scope = cache.getScope("mine");
    const before = cache.getGeneration(scope);
    cache.invalidate(scope);
    cache.put(answerTo(buildQuery("a")), 19, scope, before, false);
    expect(cache.find(buildQuery("a"), 19)).toBeUndefined();
  });

  test("never affects the static answers, whose scope no token shares", () => {
    const cache = new AnswerCache(createScopes(1));
    for (let i = 0; i < 100_000; i++) expect(cache.getScope(`t${i}`)).not.toBe(UNCHANGING);
  });
});

describe("the answer cache", () => {
  test("is bounded in bytes", () => {
    const cache = new AnswerCache(createScopes(1), { slots: 1024, bytesMax: 4000 });
    for (let i = 0; i < 5000; i++) keep(cache, buildQuery(`n${i}`));
    expect(cache.bytes).toBeLessThanOrEqual(4000);
    expect(cache.bytes).toBeGreaterThan(3000);
  });

  test("is bounded in entries", () => {
    const cache = new AnswerCache(createScopes(1), { slots: 64, bytesMax: 1e9 });
    for (let i = 0; i < 5000; i++) keep(cache, buildQuery(`n${10_000 + i}`));
    const size = buildQuery("n10000").length;
    expect(cache.bytes).toBeLessThanOrEqual(64 * size);
    expect(cache.find(buildQuery("n14999"), size)).toBeDefined();
  });

  test("keeps positive answers during a flood of nonexistent names", () => {
    const cache = new AnswerCache(createScopes(1), { slots: 64, bytesMax: 1e9 });
    const mine = Array.from({ length: 8 }, (_value, i) => buildQuery(`c${i}`));
    const kept = mine.map((message) => keep(cache, message));
    for (let i = 0; i < 10_000; i++) keep(cache, buildQuery(`n${i}`), UNCHANGING, true);
    expect(mine.map((message) => cache.find(message, message.length))).toEqual(kept);
  });

  test("overwrites invalidated entries first", () => {
    const cache = new AnswerCache(createScopes(1), { slots: 8, bytesMax: 1e9 });
    const scope = cache.getScope("mine");
    for (let i = 0; i < 7; i++) keep(cache, buildQuery(`a${i}`), i === 3 ? scope : UNCHANGING);
    cache.invalidate(scope);
    keep(cache, buildQuery("b0"));
    const left = Array.from({ length: 7 }, (_value, i) => cache.find(buildQuery(`a${i}`), 20) !== undefined);
    expect(left).toEqual([true, true, true, false, true, true, true]);
  });
});
