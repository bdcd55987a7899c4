import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { getVarintSize, getVarintSize64, Reader, Writer } from "#etcd-api/proto/wire.ts";
import { RefusedError } from "#lib/errors.ts";

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
/** Removes the spaces that separate the parts of a hex string. */
const plain = (text: string): string => text.replaceAll(" ", "");
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replaceAll(" ", ""), "hex"));

const safe = fc.oneof(
  fc.nat(300),
  fc.maxSafeNat(),
  fc.integer({ min: 0, max: 52 }).map((n) => 2 ** n),
);
const uint64 = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });

/** The first field of a message. */
function first(text: string | Uint8Array): Reader {
  const reader = new Reader(typeof text === "string" ? bytes(text) : text, "test");
  expect(reader.next()).toBe(true);
  return reader;
}

describe("protobuf varints", () => {
  test("take seven bits per byte, lowest first", () => {
    const writer = new Writer();
    writer.uint(1, 300);
    writer.uint(16, 0);
    writer.uint64(2, 2n ** 64n - 1n);
    writer.uint64(3, -1n);
    writer.bool(4, true);
    expect(hex(writer.finish())).toBe(
      plain("08ac02 800100 10ffffffffffffffffff01 18ffffffffffffffffff01 2001"),
    );
  });

  test("round-trip any safe integer, in the size that getVarintSize predicts", async () => {
    await fc.assert(
      fc.property(safe, (value) => {
        const writer = new Writer();
        writer.uint(1, value);
        expect(writer.length).toBe(1 + getVarintSize(value));
        expect(first(writer.finish()).uint()).toBe(value);
      }),
    );
  });

  test("round-trip any signed or unsigned 64-bit number", async () => {
    await fc.assert(
      fc.property(uint64, (value) => {
        const writer = new Writer();
        writer.uint64(1, value);
        expect(writer.length).toBe(1 + getVarintSize64(value));
        const written = writer.finish();
        expect(first(written).uint64()).toBe(value);
        expect(first(written).bool()).toBe(value !== 0n);
      }),
    );
  });

  test("beyond 2^53 are rejected when read as a number", () => {
    expect(first("08ffffffffffffff0f").uint()).toBe(Number.MAX_SAFE_INTEGER);
    expect(() => first("088080808080808010").uint()).toThrow("field 1 is beyond 2^53");
  });
});

describe("length-delimited protobuf fields", () => {
  test("start with their length", () => {
    const writer = new Writer();
    writer.bytes(1, Buffer.from("testing"));
    writer.bytes(2, bytes("00ff"));
    writer.bytes(3, bytes(""));
    expect(hex(writer.finish())).toBe(plain("0a0774657374696e67 120200ff 1a00"));
  });

  test("round-trip any bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 400, size: "max" }), fc.nat(200), (value, field) => {
        const writer = new Writer(1);
        writer.bytes(field + 1, value);
        writer.uint(1, 7);
        const reader = first(writer.finish());
        expect(reader.bytes()).toEqual(value);
        expect(reader.next()).toBe(true);
        expect(reader.uint()).toBe(7);
      }),
    );
  });

  test("end a nested message at its stated length", () => {
    const reader = first("0a02 0805 1001");
    const inner = reader.message("inner");
    expect([inner.next(), inner.uint(), inner.next()]).toEqual([true, 5, false]);
    expect([reader.next(), reader.field, reader.uint(), reader.next()]).toEqual([true, 2, 1, false]);
  });

  test("do not leak into the next message when a Writer is reused", () => {
    const writer = new Writer();
    writer.bytes(1, new Uint8Array(3_000_000));
    expect(writer.finish()).toHaveLength(3_000_005);
    writer.uint(1, 1);
    expect(hex(writer.view())).toBe("0801");
    writer.uint(1, 2);
    expect(hex(writer.take())).toBe("0802");
  });
});

describe("the protobuf reader rejects", () => {
  const all = (text: string): (() => void) => {
    return () => {
      const reader = new Reader(bytes(text), "test");
      while (reader.next()) reader.skip();
    };
  };

  test.each([
    ["a truncated varint", "08", "it ends within a number"],
    ["a truncated multi-byte varint", "08ff", "it ends within a number"],
    ["a truncated length-delimited field", "0a05aa", "it ends within a field"],
    ["a truncated 64-bit field", "0901020304050607", "it ends within a field"],
    ["a truncated 32-bit field", "0d010203", "it ends within a field"],
    ["a huge length", "0affffffffffffffffff01", "it ends within a field"],
    ["a varint of more than ten bytes", "08ffffffffffffffffffff01", "more than ten bytes"],
    ["field 0", "0001", "invalid field number 0"],
    ["a field with too high a number", "808080801001", "invalid field number 536870912"],
    ["a group", "0b0c", "unknown wire type 3"],
    ["a wire type that does not exist", "0f", "unknown wire type 7"],
  ])("%s", (_, text, reason) => {
    expect(all(text)).toThrow(RefusedError);
    expect(all(text)).toThrow(`malformed test: `);
    expect(all(text)).toThrow(reason);
  });

  test("a field of the wrong wire type", () => {
    expect(() => first("0a00").uint()).toThrow("field 1 is not a number");
    expect(() => first("0a00").bool()).toThrow("field 1 is not a number");
    expect(() => first("0800").bytes()).toThrow("field 1 is not bytes");
    expect(() => first("0900").bytes()).toThrow("field 1 is not bytes");
  });

  test("a field that extends past the reader's range", () => {
    const reader = new Reader(bytes("0a05 aabbccddee"), "test", 0, 4);
    reader.next();
    expect(() => reader.bytes()).toThrow("it ends within a field");
    const number = new Reader(bytes("08ff01"), "test", 0, 2);
    number.next();
    expect(() => number.uint()).toThrow("it ends within a number");
  });
});
