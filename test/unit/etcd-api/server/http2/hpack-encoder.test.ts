import * as fc from "fast-check";
import { expect, test } from "vitest";
import { HpackDecoder } from "#etcd-api/server/http2/hpack-decoder.ts";
import { HpackEncoder } from "#etcd-api/server/http2/hpack-encoder.ts";

const hex = (block: Uint8Array): string => Buffer.from(block).toString("hex");

test("HpackEncoder encodes repeated headers in one byte each", () => {
  const encoder = new HpackEncoder();
  const head = Object.freeze([":status", "200", "content-type", "application/grpc"]);
  const trailers = Object.freeze(["grpc-status", "0"]);
  encoder.encodeConstant(head);
  encoder.encodeConstant(trailers);
  expect(hex(encoder.encodeConstant(head))).toBe("88bf");
  expect(hex(encoder.encodeConstant(trailers))).toBe("be");
  // The block is cached.
  expect(encoder.encodeConstant(head)).toBe(encoder.encodeConstant(head));
});

test("HpackEncoder encodes a cached list again after the table has changed", () => {
  const encoder = new HpackEncoder();
  const decoder = new HpackDecoder(65_536);
  const lists = ["application/grpc", "application/grpc+proto", "application/grpc+json"].map((type) =>
    Object.freeze([":status", "200", "content-type", type]),
  );
  for (const list of [...lists, ...lists, ...lists]) {
    expect(decoder.decode(encoder.encodeConstant(list).slice())).toEqual(list);
  }
});

const name = fc.constantFrom(
  "content-type",
  "grpc-status",
  "grpc-message",
  "x-own",
  ":status",
  "grpc-encoding",
);
const value = fc.string({ unit: "binary-ascii", maxLength: 60 });
const headers = fc.array(fc.tuple(name, value), { maxLength: 6 }).map((pairs) => pairs.flat());
const step = fc.oneof(
  { weight: 5, arbitrary: headers },
  { weight: 1, arbitrary: fc.constantFrom(0, 33, 64, 100, 4096, 100_000) },
);

test("headers survive an HPACK round trip at any table size", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const encoder = new HpackEncoder();
      const decoder = new HpackDecoder(1_000_000);
      const read = steps.map((each) => {
        if (typeof each === "object") return decoder.decode(encoder.encode(each).slice());
        encoder.limitTable(each);
        return each;
      });
      expect(read).toEqual(steps);
    }),
  );
});

test("a table that shrinks and grows between two blocks announces both sizes (RFC 7541 §4.2)", () => {
  const encoder = new HpackEncoder();
  encoder.encode(["grpc-status", "0"]);
  encoder.limitTable(0);
  encoder.limitTable(4096);
  expect(hex(encoder.encode([":status", "200"]))).toBe("203fe11f88");
  expect(hex(encoder.encode([":status", "200"]))).toBe("88");
});

test("HpackEncoder indexes nothing when the client's table size is 0", () => {
  const encoder = new HpackEncoder();
  encoder.limitTable(0);
  const head = Object.freeze(["content-type", "application/grpc"]);
  const first = hex(encoder.encodeConstant(head));
  const second = hex(encoder.encodeConstant(head));
  expect(first).toBe(`20${second}`);
  expect(
    new HpackDecoder(65_536).decode(Buffer.from(first + second, "hex").subarray(0, first.length / 2)),
  ).toEqual(head);
});
