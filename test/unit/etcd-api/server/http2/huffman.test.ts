import * as fc from "fast-check";
import { expect, test } from "vitest";
import { getHuffmanLength, huffmanDecode, huffmanEncode } from "#etcd-api/server/http2/huffman.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";

const encode = (text: string): Uint8Array => {
  const out = new Uint8Array(getHuffmanLength(text));
  expect(huffmanEncode(text, out, 0)).toBe(out.length);
  return out;
};
const decode = (bytes: Uint8Array): string | undefined => huffmanDecode(bytes, 0, bytes.length);

/** RFC 7541 Appendix C.4 and C.6. */
test.each([
  ["www.example.com", "f1e3c2e5f23a6ba0ab90f4ff"],
  ["no-cache", "a8eb10649cbf"],
  ["custom-value", "25a849e95bb8e8b4bf"],
  ["302", "6402"],
  ["Mon, 21 Oct 2013 20:13:21 GMT", "d07abe941054d444a8200595040b8166e082a62d1bff"],
])("the Huffman code of %s matches RFC 7541", (text, hex) => {
  expect(Buffer.from(encode(text)).toString("hex")).toBe(hex);
  expect(decode(Buffer.from(hex, "hex"))).toBe(text);
});

test("any bytes survive a Huffman round trip", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
      const text = Buffer.from(bytes).toString("latin1");
      expect(decode(encode(text))).toBe(text);
    }),
  );
  const long = "\0\u00ff~a".repeat(3000);
  expect(decode(encode(long))).toBe(long);
});

test("any bytes that Huffman-decode are the encoding of their text", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 12 }), (bytes) => {
      const text = decode(bytes);
      expect(text === undefined ? bytes : encode(text)).toEqual(bytes);
    }),
    { numRuns: 2000 },
  );
});

test("overlong or invalid Huffman padding is rejected (RFC 7541 §5.2)", () => {
  const a = encode("a");
  expect(decode(a)).toBe("a");
  expect(decode(Uint8Array.of(...a, 0xff))).toBeUndefined();
  expect(decode(Uint8Array.of((a[0] ?? 0) & 0xf8))).toBeUndefined();
  // A string must not contain the EOS symbol.
  expect(decode(Uint8Array.of(0xff, 0xff, 0xff, 0xff))).toBeUndefined();
  expect(decode(encodeLatin1(""))).toBe("");
});
