import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeIndexedFields, getStoredKey, withoutValue } from "#etcd/state/mvcc/key-value.ts";
import { compareBytes } from "#lib/bytes/bytes.ts";
import { decodeKeyValue, encodeKeyValue, newKeyValue } from "#wire/proto/gen/kv.ts";

const bytes = fc.uint8Array({ maxLength: 300, size: "max" });
const number = fc.nat(Number.MAX_SAFE_INTEGER);
const keyValue = fc
  .record({
    key: fc.uint8Array({ minLength: 1, maxLength: 300, size: "max" }),
    createRevision: number,
    modRevision: number,
    version: number,
    value: bytes,
    lease: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  })
  .map(newKeyValue);

test("withoutValue removes only the value from an encoded KeyValue", () => {
  fc.assert(
    fc.property(keyValue, (kv) => {
      const without = encodeKeyValue({ ...kv, value: new Uint8Array(0) });
      expect(withoutValue(encodeKeyValue(kv))).toEqual(without);
    }),
  );
});

test("getStoredKey reads the key from an encoded KeyValue", () => {
  fc.assert(
    fc.property(keyValue, (kv) => {
      expect([...getStoredKey(encodeKeyValue(kv))]).toEqual([...kv.key]);
    }),
  );
  expect(getStoredKey(new Uint8Array(0)).length).toBe(0);
});

test("decodeIndexedFields reads the key, create revision, version and lease from an encoded KeyValue", () => {
  const leases = fc.oneof(fc.constant(0n), fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }));
  fc.assert(
    fc.property(keyValue, leases, (kv, lease) => {
      const { key, createRevision, version } = kv;
      expect(decodeIndexedFields(encodeKeyValue({ ...kv, lease }))).toEqual({
        key: Buffer.from(key).toString("latin1"),
        createRevision,
        version,
        lease,
      });
    }),
  );
  expect(decodeIndexedFields(new Uint8Array(0))).toEqual({
    key: "",
    createRevision: 0,
    version: 0,
    lease: 0n,
  });
});

test("decodeIndexedFields treats a truncated KeyValue the same as the full decoder", () => {
  fc.assert(
    fc.property(keyValue, fc.nat(), (kv, at) => {
      const stored = encodeKeyValue(kv);
      const part = stored.subarray(0, at % stored.length);
      const outcome = (read: (bytes: Uint8Array) => { version: number }): number | string => {
        try {
          return read(part).version;
        } catch (error) {
          return String(error);
        }
      };
      expect(outcome(decodeIndexedFields)).toBe(outcome(decodeKeyValue));
    }),
  );
});

test("compareBytes orders by byte value, then by length", () => {
  fc.assert(
    fc.property(bytes, bytes, (a, b) => {
      expect(Math.sign(compareBytes(a, b))).toBe(Buffer.compare(a, b));
    }),
  );
  expect(compareBytes(Uint8Array.of(1, 2), Uint8Array.of(1, 2, 0))).toBeLessThan(0);
});
