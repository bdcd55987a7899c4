import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeBase64 } from "#lib/bytes/base64.ts";

test("decodeBase64 decodes everything that Buffer encodes", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
      expect(decodeBase64(Buffer.from(bytes).toString("base64"))).toEqual(bytes);
    }),
  );
});

test("decodeBase64 skips line breaks, and rejects other invalid input", () => {
  expect(decodeBase64("AQ\r\nID\n")).toEqual(new Uint8Array([1, 2, 3]));
  for (const none of ["A", "AQ", "AQI", "AQ=", "=AQI", "A===", "AQ==AQ==", "AQI*", "AQ_-", "AQ I"]) {
    expect(decodeBase64(none)).toBeUndefined();
  }
});
