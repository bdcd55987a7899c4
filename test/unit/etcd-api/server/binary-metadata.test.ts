import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeBinary } from "#etcd-api/server/request-head.ts";

test("binary metadata is decoded from base64, with or without padding", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
      const padded = Buffer.from(bytes).toString("base64");
      expect(decodeBinary(padded)).toEqual(bytes);
      expect(decodeBinary(padded.replace(/=+$/, ""))).toEqual(bytes);
    }),
  );
});

test.each(["a", "aaaaa", "a b=", "ab-_", "ab=", "=", "===="])(
  "the binary metadata %j is rejected as invalid base64",
  (text) => {
    expect(decodeBinary(text)).toBeUndefined();
  },
);
