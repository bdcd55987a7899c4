import * as fc from "fast-check";
import { expect, test } from "vitest";
import { DnsFrameReader, frame } from "#discovery/dns/server-tcp.ts";
import { InvariantError } from "#lib/errors.ts";

/** Reads all the messages that are complete. */
function drain(reader: DnsFrameReader): Buffer[] {
  const messages: Buffer[] = [];
  for (let message = reader.next(); message !== undefined; message = reader.next()) messages.push(message);
  return messages;
}

test("the frame reader returns messages unchanged, however the stream is split", async () => {
  const bytes = fc.uint8Array({ maxLength: 600 });
  await fc.assert(
    fc.property(
      fc.array(bytes, { maxLength: 20 }),
      fc.array(fc.integer({ min: 1, max: 700 })),
      (messages, cuts) => {
        const stream = Buffer.concat(messages.map(frame));
        const reader = new DnsFrameReader();
        const read: Buffer[] = [];
        let at = 0;
        for (const cut of [...cuts, stream.length]) {
          reader.push(stream.subarray(at, at + cut));
          at += cut;
          read.push(...drain(reader));
          if (at >= stream.length) break;
        }
        expect(read.map((message) => [...message])).toEqual(messages.map((message) => [...message]));
        expect(reader.pending).toBe(0);
      },
    ),
  );
});

test("later input does not overwrite a message that was already returned", () => {
  const reader = new DnsFrameReader();
  const stream = Buffer.concat([
    frame(Buffer.alloc(100, 1)),
    frame(Buffer.alloc(100, 2)),
    frame(Buffer.alloc(100, 3)),
  ]);
  const seen: Buffer[] = [];
  for (const byte of stream) {
    reader.push(Buffer.of(byte));
    seen.push(...drain(reader));
  }
  expect(seen.map((message) => [...new Set(message)])).toEqual([[1], [2], [3]]);
});

test("the longest message can be read one byte at a time", () => {
  const reader = new DnsFrameReader();
  for (const byte of frame(Buffer.alloc(65_535, 7))) reader.push(Buffer.of(byte));
  expect(reader.next()?.length).toBe(65_535);
});

test("framing a message too long for its length prefix throws an InvariantError", () => {
  expect(() => frame(Buffer.alloc(65_536))).toThrow(InvariantError);
});

test("a message does not keep the buffer in which it arrived", () => {
  const reader = new DnsFrameReader();
  reader.push(Buffer.concat([frame(Buffer.alloc(40)), frame(Buffer.alloc(60_000))]));
  expect(reader.next()?.buffer.byteLength).toBe(40);
});
