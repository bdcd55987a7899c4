import { expect, test } from "vitest";
import { decodeRevisionKey, encodeRevisionKey } from "#etcd-core/storage/revision-key.ts";

const hex = (key: Uint8Array): string => Buffer.from(key).toString("hex");

test("a revision key encodes main and sub, with a trailing t for a tombstone", () => {
  expect(hex(encodeRevisionKey(2, 1, false))).toBe("00000000000000025f0000000000000001");
  expect(hex(encodeRevisionKey(0x1234_5678_9abc, 0, true))).toBe("0000123456789abc5f000000000000000074");
});

test("a revision key round-trips", () => {
  for (const [main, sub, isTombstone] of [
    [2, 0, false],
    [255, 256, true],
    [Number.MAX_SAFE_INTEGER, 2 ** 32 + 7, false],
  ] as const)
    expect(decodeRevisionKey(encodeRevisionKey(main, sub, isTombstone))).toEqual({ main, sub, isTombstone });
});

test.each([
  ["no bytes", ""],
  ["too few bytes", "00000000000000025f00000000000000"],
  ["a wrong separator", "00000000000000025e0000000000000001"],
  ["a wrong tombstone marker", "00000000000000025f000000000000000175"],
  ["an unsafe integer", "ff000000000000025f0000000000000001"],
])("a revision key with %s is rejected", (_, text) => {
  expect(() => decodeRevisionKey(Buffer.from(text, "hex"))).toThrow("invalid revision key");
});
