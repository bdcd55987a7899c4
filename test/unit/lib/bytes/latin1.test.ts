import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeLatin1, encodeLatin1 } from "#lib/bytes/latin1.ts";

test("bytes of any length survive a round trip through Latin-1", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 80 }), (bytes) => {
      const text = decodeLatin1(bytes);
      expect(text).toBe(Buffer.from(bytes).toString("latin1"));
      expect(encodeLatin1(text)).toEqual(bytes);
    }),
  );
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200, size: "max" }), fc.nat(200), fc.nat(200), (bytes, a, b) => {
      const [from, to] = [Math.min(a, b), Math.max(a, b)].map((at) => Math.min(at, bytes.length));
      expect(decodeLatin1(bytes, from, to)).toBe(Buffer.from(bytes).toString("latin1", from, to));
    }),
  );
  const many = Uint8Array.from({ length: 100_000 }, (_, at) => at);
  expect(encodeLatin1(decodeLatin1(many))).toEqual(many);
});

test("Latin-1 strings sort in the same order as their bytes", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 6 }), fc.uint8Array({ maxLength: 6 }), (a, b) => {
      const left = decodeLatin1(a);
      const right = decodeLatin1(b);
      expect(Math.sign(Buffer.compare(a, b))).toBe(left === right ? 0 : left < right ? -1 : 1);
    }),
  );
});
