import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { computePadding, isGap, isTorn, readFrameHead, writeFrameHead } from "#etcd-core/wal/frame.ts";

/** Removes the spaces that separate the parts of a hex string. */
const plain = (text: string): string => text.replaceAll(" ", "");
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replaceAll(" ", ""), "hex"));
const head = (recordBytes: number) => ({ recordBytes, padBytes: computePadding(recordBytes) });

describe("a WAL frame header", () => {
  test("encodes the record length and any padding", () => {
    const written = new Uint8Array(16);
    writeFrameHead(written, 0, 0x1234);
    writeFrameHead(written, 8, 24);
    expect(Buffer.from(written).toString("hex")).toBe(plain("3412000000000084 1800000000000000"));
  });

  test("round-trips any record length", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 2 ** 52 }), (recordBytes) => {
        const written = new Uint8Array(10);
        writeFrameHead(written, 2, recordBytes);
        expect(readFrameHead(written, 2)).toEqual(head(recordBytes));
      }),
    );
  });

  test.each([
    ["all zeros", "0000000000000000", "free"],
    ["padding without a record", "0000000000000080", "damaged"],
    ["padding where none is needed", "0800000000000081", "damaged"],
    ["no padding where some is needed", "0900000000000000", "damaged"],
    ["wrong padding", "0900000000000086", "damaged"],
    ["an impossible length", "00000000000040 80", "damaged"],
  ])("with %s (%s) reads as %s", (_, text, expected) => {
    expect(readFrameHead(bytes(text), 0)).toBe(expected);
  });
});

describe("telling a torn write from corruption", () => {
  // A record of type entry with 1200 bytes of data: 08 02 10 CRC 1a LENGTH DATA, and its padding.
  const whole = new Uint8Array([
    ...bytes("0802 10 ffffffff0f 1ab009"),
    ...new Uint8Array(1200).fill(7),
    0,
    0,
    0,
    0,
    0,
  ]);
  const own = head(1211);

  test("a record with a zeroed sector is torn", () => {
    expect(isTorn(own, whole, 8)).toBe(false);
    const torn = whole.slice();
    torn.fill(0, 504, 1016);
    expect(isTorn(own, torn, 8)).toBe(true);
    expect(isTorn(own, torn, 16)).toBe(false);
  });

  test("a record that the end of the file cuts off is torn", () => {
    expect(isTorn(own, whole.subarray(0, 600), 8)).toBe(true);
    expect(isTorn(own, whole.subarray(0, 1215), 8)).toBe(true);
    expect(isTorn(own, whole.subarray(0, 0), 512)).toBe(true);
  });

  test("a frame length that contradicts the record's own length is corruption", () => {
    const body = new Uint8Array(4096);
    body.set(whole);
    expect(isTorn(head(2400), body.subarray(0, 2400), 8)).toBe(false);
    expect(isTorn(head(100_000), body, 8)).toBe(false);
    // A CRC record, which has no data.
    expect(isTorn(head(100_000), bytes("0804 10 ffffffff0f 0000"), 8)).toBe(false);
  });

  test("the record's own length is not trusted if that field runs into a zeroed sector", () => {
    const body = new Uint8Array(1216);
    body.set(whole.subarray(0, 10));
    // The length would be 48, if the zero in the next sector belonged to it.
    expect(isTorn(own, body, 512 - 10)).toBe(true);
    expect(isTorn(own, body, 512 - 11)).toBe(false);
  });

  test("free space followed by data in the same sector is corruption", () => {
    const rest = new Uint8Array(600);
    expect(isGap(rest, 100)).toBe(false);
    rest[412] = 1;
    expect(isGap(rest, 100)).toBe(false);
    rest[411] = 1;
    expect(isGap(rest, 100)).toBe(true);
  });
});
