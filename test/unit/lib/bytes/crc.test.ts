import { crc32c } from "@node-rs/crc32";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Crc } from "#lib/bytes/crc.ts";

function addAll(parts: readonly Uint8Array[]): Crc {
  const crc = new Crc();
  for (const part of parts) crc.add(part);
  return crc;
}

test("two combined CRCs equal the CRC of both inputs, whatever their lengths", async () => {
  const long = fc.nat(200_000).map((length) => new Uint8Array(length).fill(length));
  const parts = fc.array(fc.oneof(fc.uint8Array(), long), { maxLength: 4 });
  await fc.assert(
    fc.property(parts, parts, (first, second) => {
      expect(addAll(first).combine(addAll(second))).toBe(crc32c(Buffer.concat([...first, ...second])));
    }),
  );
});
