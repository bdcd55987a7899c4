import * as fc from "fast-check";
import { expect, test } from "vitest";
import { compareBytes } from "#lib/bytes/bytes.ts";

const bytes = fc.uint8Array({ maxLength: 300, size: "max" });

test("compareBytes orders by byte value, then by length", () => {
  fc.assert(
    fc.property(bytes, bytes, (a, b) => {
      expect(Math.sign(compareBytes(a, b))).toBe(Buffer.compare(a, b));
    }),
  );
  expect(compareBytes(Uint8Array.of(1, 2), Uint8Array.of(1, 2, 0))).toBeLessThan(0);
});
