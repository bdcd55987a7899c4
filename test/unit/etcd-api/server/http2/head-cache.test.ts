import { expect, test } from "vitest";
import { HeadCache } from "#etcd-api/server/http2/head-cache.ts";
import { HpackEncoder } from "#etcd-api/server/http2/hpack-encoder.ts";

const base = [":method", "POST", ":scheme", "http", ":path", "/a.B/C", ":authority", "x"];
const encoder = new HpackEncoder();
encoder.limitTable(0);
// The first block carries the size update, which changes the table.
encoder.encode([]);
const block = (headers: readonly string[]): Buffer => Buffer.from(encoder.encode(headers));

test("HeadCache reuses the head of an identical block until the HPACK table changes", () => {
  const cache = new HeadCache(65_536);
  const same = block([...base, "user-agent", "x/1"]);
  const first = cache.read(same);
  expect(cache.read(Buffer.from(same))).toBe(first);
  // An indexed header changes the table.
  cache.read(Buffer.concat([same, Buffer.from("4001610131", "hex")]));
  const later = cache.read(same);
  expect(later).not.toBe(first);
  expect(later).toEqual(first);
});

test("HeadCache is not affected when the caller reuses a block's buffer", () => {
  const cache = new HeadCache(65_536);
  const bytes = block(base);
  cache.read(block(base));
  const first = cache.read(bytes);
  bytes.fill(0x82);
  expect(cache.read(block(base))).toBe(first);
});

test("HeadCache rejects a malformed or oversized block each time", () => {
  const cache = new HeadCache(200);
  const bad = block([":method", "POST"]);
  expect([cache.read(bad), cache.read(bad)]).toEqual(["malformed", "malformed"]);
  const large = block([...base, "a", "x".repeat(100)]);
  expect([cache.read(large), cache.read(large)]).toEqual(["tooLarge", "tooLarge"]);
});
