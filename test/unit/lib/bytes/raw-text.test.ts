import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeRawText, encodeRawText } from "#lib/bytes/raw-text.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { codePoint } from "#test/support/code-point.ts";

test("any bytes survive a round trip through decodeRawText and encodeRawText", async () => {
  const pieces = fc.array(
    fc.oneof(fc.uint8Array({ maxLength: 6 }), fc.string({ unit: codePoint, maxLength: 4 }).map(utf8Encode)),
  );
  await fc.assert(
    fc.property(pieces, (some) => {
      const bytes = new Uint8Array(Buffer.concat(some));
      expect([...encodeRawText(decodeRawText(bytes))]).toEqual([...bytes]);
    }),
    { numRuns: 1000 },
  );
});

test("valid UTF-8 is decoded normally, including U+FFFD", () => {
  for (const text of ["", "root", "a\ufffdb", "é€😀", "\ufeffa", "\udbff\udcff"])
    expect(decodeRawText(utf8Encode(text))).toBe(text);
});

test("each invalid UTF-8 byte becomes one lone surrogate", () => {
  expect(decodeRawText(Uint8Array.of(0x75, 0xff))).toBe("u\udcff");
  // A half of a surrogate pair in UTF-8, and a character that is cut off.
  expect(decodeRawText(Uint8Array.of(0xed, 0xb2, 0x80))).toBe("\udced\udcb2\udc80");
  expect(decodeRawText(Uint8Array.of(0x61, 0xe2, 0x82))).toBe("a\udce2\udc82");
  expect(decodeRawText(Uint8Array.of(0x61, 0xff, 0x62), 1, 2)).toBe("\udcff");
});

test("overlong encodings and code points beyond Unicode are treated as invalid bytes", () => {
  for (const hex of ["c080", "c1bf", "e08080", "f0808080", "f4908080", "f8888080", "80"]) {
    const bytes = new Uint8Array(Buffer.from(hex, "hex"));
    expect(decodeRawText(bytes)).toBe([...bytes].map((byte) => String.fromCharCode(0xdc00 + byte)).join(""));
  }
});

test("valid text is decoded on both sides of an invalid byte", () => {
  const bytes = new Uint8Array(
    Buffer.concat([Buffer.from("é😀\ufffd"), Uint8Array.of(0xff), Buffer.from("€a")]),
  );
  expect(decodeRawText(bytes)).toBe("é😀\ufffd\udcff€a");
});

test("lone surrogates that do not represent a byte are encoded as U+FFFD", () => {
  expect([...encodeRawText("\ud800\udc00\udcff")]).toEqual([0xf0, 0x90, 0x80, 0x80, 0xff]);
  expect([...encodeRawText("\udc7f\udcff")]).toEqual([0xef, 0xbf, 0xbd, 0xff]);
});
