import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MsgAppDecoder, MsgAppEncoder } from "#node/peer/streams/msgapp-stream.ts";
import { encodeMessage } from "#raft/codecs/raftpb.ts";
import { type Entry, type Message, MessageType, NO_BYTES, raftMessage } from "#raft/message.ts";
import {
  catchDecodeError,
  decodeAll,
  encodeFrame,
  encodeLinkHeartbeat,
  isCleanResult,
  splitIntoChunks,
} from "../support/codec.ts";

const MIB = 1024 * 1024;
const LOCAL = 2n;
const REMOTE = 1n;
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

function entry(index: number, data = NO_BYTES, term = 3): Entry {
  return { type: 0, term, index, data };
}

function append(index: number, entries: readonly Entry[], fields: Partial<Message> = {}): Message {
  const { term = 3, logTerm = 3, commit = 0 } = fields;
  return raftMessage(MessageType.app, REMOTE, LOCAL, term, { logTerm, index, entries, commit });
}

const createDecoder = (): MsgAppDecoder => new MsgAppDecoder(LOCAL, REMOTE, MIB);

test("msgapp sends the first append in full, and only entries and commit index for consecutive ones", () => {
  const encoder = new MsgAppEncoder();
  const first = append(6, [entry(7)]);
  expect(hex(encodeFrame(encoder, first))).toBe(`020000000000000026${hex(encodeMessage(first))}`);
  expect(hex(encodeFrame(encoder, append(7, [entry(8, Uint8Array.of(0xaa))], { commit: 7 })))).toBe(
    ["01", "0000000000000001", "0000000000000009", "0800100318082201aa", "0000000000000007"].join(""),
  );
  // This append only advances the commit index.
  expect(hex(encodeFrame(encoder, append(8, [], { commit: 8 })))).toBe(`01${"0".repeat(16)}0000000000000008`);
  expect(hex(encodeLinkHeartbeat(encoder))).toBe("00");
});

test.for([
  ["a gap in the indexes", append(9, [])],
  ["a later term", append(7, [], { term: 4 })],
  ["a change of the log term", append(7, [], { logTerm: 2 })],
] as const)("msgapp sends a full message again after %s", ([, m]) => {
  const encoder = new MsgAppEncoder();
  encodeFrame(encoder, append(6, [entry(7)]));
  expect(encodeFrame(encoder, m)[0]).toBe(2);
});

test("msgapp needs no full message for a log's first entry, since both ends start at term 0, index 0", () => {
  const m = raftMessage(MessageType.app, REMOTE, LOCAL, 0, { entries: [entry(1, NO_BYTES, 0)] });
  const frame = encodeFrame(new MsgAppEncoder(), m);
  expect(frame[0]).toBe(1);
  const decoder = createDecoder();
  decoder.push(frame);
  expect(decoder.next()).toEqual(m);
});

/** Appends as a leader sends them: most follow each other, some do not. */
const anyAppends = fc
  .array(
    fc.record({
      jump: fc.option(fc.nat(1_000), { freq: 5 }),
      nextTerm: fc.boolean(),
      sizes: fc.array(fc.nat(30), { maxLength: 5 }),
    }),
    { maxLength: 12 },
  )
  .map((steps) => {
    let index = 0;
    let term = 1;
    let logTerm = 0;
    return steps.map(({ jump, nextTerm, sizes }) => {
      if (jump !== null) index = jump;
      if (nextTerm) term += 1;
      const entries = sizes.map((size, at) => entry(index + 1 + at, new Uint8Array(size).fill(at), term));
      const m = append(index, entries, { term, logTerm, commit: index });
      index += entries.length;
      if (entries.length > 0) logTerm = term;
      return m;
    });
  });

test("appends survive a round trip through the msgapp stream, however it is chunked", async () => {
  await fc.assert(
    fc.property(anyAppends, fc.array(fc.nat(40)), (appends, cuts) => {
      const encoder = new MsgAppEncoder();
      const frames = appends.flatMap((m) => [encodeFrame(encoder, m), encodeLinkHeartbeat(encoder)]);
      const decoder = createDecoder();
      const decoded: Message[] = [];
      for (const chunk of splitIntoChunks(frames, cuts)) {
        decoder.push(chunk);
        decoded.push(...decodeAll(decoder));
      }
      expect(decoded).toEqual(appends);
    }),
  );
});

test.for([
  ["an unknown frame kind", "03", /unknown frame kind 3/],
  ["more entries than an append can have", "010000000000040001", /262145 entries in one append/],
  ["a huge entry count", "01ffffffffffffffff", /entries in one append/],
  ["an entry that is too long", "0100000000000000010000000000100000", /a message of 1048584 bytes/],
  ["a huge message length", "02ffffffffffffffff", /a message of \d+ bytes/],
  ["an invalid entry", "010000000000000001000000000000000108", /malformed entry/],
  ["a huge commit index", `01${"0".repeat(16)}ffffffffffffffff`, /commit index/],
  [
    "a message of another type",
    `02000000000000001e${hex(encodeMessage(raftMessage(8, 1n, 2n, 1)))}`,
    /type 8 in an append stream/,
  ],
] as const)("the msgapp decoder rejects %s", ([, bytes, why]) => {
  const decoder = createDecoder();
  decoder.push(Buffer.from(bytes, "hex"));
  expect(() => decodeAll(decoder)).toThrow(why);
});

test("the msgapp decoder's size limit applies to all entries of an append together", () => {
  const decoder = new MsgAppDecoder(LOCAL, REMOTE, 100);
  const encoder = new MsgAppEncoder();
  encodeFrame(encoder, append(6, [entry(7)]));
  decoder.push(encodeFrame(encoder, append(7, [entry(8, new Uint8Array(50)), entry(9, new Uint8Array(50))])));
  expect(() => decodeAll(decoder)).toThrow("exceeds the limit of 100");
});

test("the msgapp decoder decodes, waits or rejects cleanly on random input", async () => {
  const kinds = fc.constantFrom(0, 1, 2, 3);
  const small = fc.constantFrom([0, 0, 0, 0, 0, 0, 0, 1], [0, 0, 0, 0, 0, 0, 0, 6], [0, 0, 0, 0, 0, 4, 0, 0]);
  const anyBytes = fc
    .array(
      fc.oneof(
        kinds.map((kind) => [kind]),
        small,
        fc.array(fc.nat(255), { maxLength: 6 }),
      ),
    )
    .map((parts) => Uint8Array.from(parts.flat()));
  await fc.assert(
    fc.property(anyBytes, (bytes) => {
      const decoder = createDecoder();
      decoder.push(bytes);
      expect(catchDecodeError(decoder)).toSatisfy(isCleanResult);
    }),
    { numRuns: 5_000 },
  );
});
