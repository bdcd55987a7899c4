import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MessageReader } from "#etcd-api/server/message-reader.ts";

function message(flag: number, length: number): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt8(flag, 0);
  prefix.writeUInt32BE(length, 1);
  return Buffer.concat([prefix, Buffer.alloc(length, length)]);
}

function recorder(lengthMax = Number.POSITIVE_INFINITY): {
  readonly seen: [number, Buffer][];
  readonly reader: MessageReader;
} {
  const seen: [number, Buffer][] = [];
  const reader = new MessageReader({
    handlePrefix: (length) => length <= lengthMax,
    handleMessage(flag, bytes) {
      seen.push([flag, Buffer.from(bytes)]);
      return true;
    },
  });
  return { seen, reader };
}

test("MessageReader yields the same messages however the input is chunked", async () => {
  const lengths = fc.array(fc.oneof(fc.nat(5), fc.nat(20_000)), { minLength: 1, maxLength: 5 });
  await fc.assert(
    fc.property(lengths, fc.array(fc.nat(), { maxLength: 12 }), (all, cuts) => {
      const bytes = Buffer.concat(all.map((length) => message(length % 2, length)));
      const { seen, reader } = recorder();
      let from = 0;
      const sorted = cuts.map((cut) => cut % bytes.length).toSorted((one, other) => one - other);
      for (const to of [...sorted, bytes.length]) {
        reader.read(bytes, from, to);
        from = to;
      }
      expect(seen).toEqual(all.map((length) => [length % 2, Buffer.alloc(length, length)]));
      expect(reader.partialBytes).toBe(0);
    }),
  );
});

test("MessageReader counts only the bytes received, not the announced length", () => {
  const { reader } = recorder();
  const bytes = message(0, 2_000_000);
  reader.read(bytes, 0, 5);
  expect(reader.partialBytes).toBe(5);
  reader.read(bytes, 5, 6);
  expect(reader.partialBytes).toBe(6);
});

test("MessageReader stops reading after a rejected message", () => {
  const { seen, reader } = recorder(10);
  const bytes = Buffer.concat([message(0, 1), message(0, 11), message(0, 2)]);
  reader.read(bytes, 0, bytes.length);
  reader.read(bytes, 0, bytes.length);
  expect(seen.map(([, each]) => each.length)).toEqual([1]);
  expect(reader.partialBytes).toBe(0);
});

test("MessageReader reads the length prefix as unsigned", () => {
  const lengths: number[] = [];
  const reader = new MessageReader({
    handlePrefix(length) {
      lengths.push(length);
      return false;
    },
    handleMessage: () => true,
  });
  reader.read(Uint8Array.of(0, 255, 255, 255, 255), 0, 5);
  expect(lengths).toEqual([2 ** 32 - 1]);
});
