import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ByteQueue } from "#node/peer/streams/byte-queue.ts";

test("ByteQueue returns the pushed bytes in order, however they are chunked", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 20 })),
      fc.array(fc.nat(30), { minLength: 1 }),
      (chunks, takes) => {
        const queue = new ByteQueue();
        for (const chunk of chunks) queue.push(chunk);
        const taken: Uint8Array[] = [];
        for (const count of takes) if (count <= queue.length) taken.push(queue.take(count));
        const rest = queue.takeAll();
        expect(queue.length).toBe(0);
        expect(Buffer.concat([...taken, ...rest])).toEqual(Buffer.concat(chunks));
      },
    ),
  );
});

test("ByteQueue allows pushes between takes", () => {
  const queue = new ByteQueue();
  queue.push(Uint8Array.of(1, 2));
  expect(queue.takeByte()).toBe(1);
  queue.push(Uint8Array.of(3, 4, 5));
  expect([...queue.take(3)]).toEqual([2, 3, 4]);
  expect(queue.takeByte()).toBe(5);
  queue.push(Uint8Array.of(6));
  expect(queue.takeAll()).toEqual([Uint8Array.of(6)]);
});

test("ByteQueue reads uint64 as big-endian, and a huge value stays above the safe integer range", () => {
  const queue = new ByteQueue();
  queue.push(Uint8Array.of(0, 0, 0, 1, 0, 0, 0));
  queue.push(Uint8Array.of(2, 255, 255, 255, 255, 255, 255, 255, 255));
  expect(queue.takeUint64()).toBe(2 ** 32 + 2);
  expect(queue.takeUint64()).toBeGreaterThan(Number.MAX_SAFE_INTEGER);
});

test("ByteQueue does not copy bytes that lie in one chunk", () => {
  const queue = new ByteQueue();
  const chunk = new Uint8Array(10);
  queue.push(chunk);
  expect(queue.take(4).buffer).toBe(chunk.buffer);
});

test("ByteQueue throws when asked for more bytes than it holds", () => {
  const queue = new ByteQueue();
  expect(() => queue.takeByte()).toThrow("cannot read a byte");
  expect(() => queue.take(1)).toThrow("1 bytes from a queue of 0");
});
