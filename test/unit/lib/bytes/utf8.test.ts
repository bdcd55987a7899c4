import * as fc from "fast-check";
import { expect, test } from "vitest";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";

test("any text survives a round trip through UTF-8", async () => {
  await fc.assert(
    fc.property(fc.string({ unit: "grapheme", maxLength: 200 }), (text) => {
      const bytes = utf8Encode(text);
      expect(Buffer.from(bytes).toString("hex")).toBe(Buffer.from(text).toString("hex"));
      expect(utf8Decode(bytes)).toBe(text);
    }),
  );
});

test("utf8Decode agrees with Buffer on any bytes", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 120 }), (bytes) => {
      expect(utf8Decode(bytes)).toBe(Buffer.from(bytes).toString("utf8"));
    }),
  );
});

test("invalid UTF-8 becomes U+FFFD, and a byte order mark is kept", () => {
  expect(utf8Decode(Uint8Array.of(0x61, 0xff, 0x62))).toBe("a\uFFFDb");
  expect(utf8Decode(Uint8Array.of(0xef, 0xbb, 0xbf, 0x61))).toBe("\uFEFFa");
  expect([...utf8Encode("\uD800")]).toEqual([0xef, 0xbf, 0xbd]);
});

test("utf8Decode decodes only the given byte range", () => {
  expect(utf8Decode(utf8Encode("abcdef"), 2, 4)).toBe("cd");
  expect(utf8Decode(utf8Encode("äöü"), 2, 4)).toBe("ö");
});
