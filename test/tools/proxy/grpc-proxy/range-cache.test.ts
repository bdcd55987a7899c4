import { expect, test } from "vitest";
import { bytesOfLatin1 } from "#lib/bytes/latin1.ts";
import { RangeCache } from "#tools/proxy/grpc-proxy/range-cache.ts";
import { newRangeRequest, type RangeRequest } from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "#wire/proto/rpc-error.ts";

const bytes = bytesOfLatin1;
const range = (key: string, end = "", revision = 0): RangeRequest =>
  newRangeRequest({ key: bytes(key), rangeEnd: bytes(end), revision });
const add = (cache: RangeCache, request: RangeRequest, token = ""): void =>
  cache.add(request, token, bytes("answer"), cache.writes, 0);
const has = (cache: RangeCache, request: RangeRequest, token = "", now = 0): boolean =>
  cache.get({ ...request, serializable: true }, token, now) !== undefined;

test("what was read is there for serializable reads, for a while", () => {
  const cache = new RangeCache();
  add(cache, range("a"));
  expect(has(cache, range("a"))).toBe(true);
  expect(has(cache, range("b"))).toBe(false);
  expect(has(cache, range("a"), "", 5000)).toBe(true);
  expect(has(cache, range("a"), "", 5001)).toBe(false);
  expect(cache.size).toBe(0);
});

test("nobody sees what was read by another", () => {
  const cache = new RangeCache();
  add(cache, range("a"), "token of alice");
  expect(has(cache, range("a"), "token of alice")).toBe(true);
  expect(has(cache, range("a"), "token of bob")).toBe(false);
  expect(has(cache, range("a"))).toBe(false);
});

test.each([
  ["b", "", "b", "", true],
  ["b", "", "a", "", false],
  ["b", "", "a", "b", false],
  ["b", "", "a", "c", true],
  ["b", "", "a", "\0", true],
  ["b", "d", "d", "", false],
  ["b", "d", "c", "", true],
  ["b", "d", "a", "b", false],
  ["b", "d", "a", "bb", true],
  ["b", "\0", "z", "", true],
  ["b", "\0", "a", "", false],
])("of %j to %j, a write of %j to %j takes away: %s", (key, end, written, writtenEnd, isGone) => {
  const cache = new RangeCache();
  add(cache, range(key, end));
  cache.invalidate(bytes(written), bytes(writtenEnd));
  expect(has(cache, range(key, end))).toBe(!isGone);
});

test("what was asked before a write is not kept after it, but the past does not change", () => {
  const cache = new RangeCache();
  const { writes } = cache;
  cache.invalidate(bytes("x"), bytes(""));
  cache.add(range("a"), "", bytes("old"), writes, 0);
  cache.add(range("a", "", 5), "", bytes("past"), writes, 0);
  expect(has(cache, range("a"))).toBe(false);
  cache.invalidate(bytes("a"), bytes(""));
  expect(has(cache, range("a", "", 5))).toBe(true);
});

test("what is compacted is refused, and not kept", () => {
  const cache = new RangeCache();
  add(cache, range("a", "", 5));
  cache.compact(6);
  expect(cache.size).toBe(0);
  expect(() => has(cache, range("a", "", 5))).toThrow(RPC_ERRORS.compacted);
  add(cache, range("a", "", 6));
  expect(has(cache, range("a", "", 6))).toBe(false);
  add(cache, range("a", "", 7));
  expect(has(cache, range("a", "", 7))).toBe(true);
});

test("it is bounded: who was not asked for lately goes first, and large answers do not come in", () => {
  const cache = new RangeCache();
  for (let at = 0; at < 2048; at++) add(cache, range(`k${at}`));
  expect(has(cache, range("k0"))).toBe(true);
  add(cache, range("one more"));
  expect(cache.size).toBe(2048);
  expect([has(cache, range("k0")), has(cache, range("k1"))]).toEqual([true, false]);
  cache.add(range("large"), "", new Uint8Array(1024 * 1024 + 1), cache.writes, 0);
  expect(has(cache, range("large"))).toBe(false);
  const mebibyte = new Uint8Array(1024 * 1024);
  for (let at = 0; at < 70; at++) cache.add(range(`m${at}`), "", mebibyte, cache.writes, 0);
  expect(cache.size).toBe(64);
});
