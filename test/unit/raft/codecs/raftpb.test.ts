import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import * as library from "#etcd-api/proto/codec.ts";
import { ConfStateSchema, EntrySchema, MessageSchema } from "#etcd-api/proto/gen/raft_pb.ts";
import { InvariantError, RefusedError } from "#lib/errors.ts";
import { decodeEntry, decodeMessage, encodeEntry, encodeMessage, messageSize } from "#raft/codecs/raftpb.ts";
import {
  decodeHardState,
  decodeSnapshot,
  encodeHardState,
  encodeSnapshot,
  toConfStateMessage,
} from "#raft/codecs/state-codec.ts";
import { type ConfState, EMPTY_CONF_STATE } from "#raft/conf.ts";
import {
  EMPTY_HARD_STATE,
  type Entry,
  EntryType,
  entrySize,
  type Message,
  MessageType,
  raftMessage,
  type Snapshot,
} from "#raft/message.ts";

const hex = (data: Uint8Array): string => Buffer.from(data).toString("hex");
/** Removes the spaces that separate the parts of a hex string. */
const plain = (text: string): string => text.replaceAll(" ", "");
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text.replaceAll(" ", ""), "hex"));

const uint64 = fc.bigInt({ min: 0n, max: 2n ** 64n - 1n });
const safe = fc.oneof(fc.nat(300), fc.maxSafeNat());
const data = fc.uint8Array({ maxLength: 300 });
const ids = fc.array(uint64, { maxLength: 4 });
const entry: fc.Arbitrary<Entry> = fc.record({
  type: fc.constantFrom(EntryType.normal, EntryType.confChange, EntryType.confChangeV2),
  term: safe,
  index: safe,
  data,
});
const confState: fc.Arbitrary<ConfState> = fc.record({
  voters: ids,
  votersOutgoing: ids,
  learners: ids,
  learnersNext: ids,
  autoLeave: fc.boolean(),
});
const snapshot: fc.Arbitrary<Snapshot> = fc.record({ index: safe, term: safe, confState, data });
const travelling = Object.values(MessageType).filter((type) => type <= MessageType.preVoteResp);
const anyMessage: fc.Arbitrary<Message> = fc
  .record({
    type: fc.constantFrom(...travelling),
    from: uint64,
    to: uint64,
    term: safe,
    fields: fc.record({
      logTerm: safe,
      index: safe,
      entries: fc.array(entry, { maxLength: 4 }),
      commit: safe,
      snapshot: fc.option(
        snapshot.filter(({ index }) => index > 0),
        { nil: undefined },
      ),
      reject: fc.boolean(),
      rejectHint: safe,
      context: data,
    }),
  })
  .map(({ type, from, to, term, fields }) => raftMessage(type, from, to, term, fields));

/** Bytes that etcd wrote. */
describe("encoding matches etcd's bytes", () => {
  test("for an entry with and without data", () => {
    const empty: Entry = { type: EntryType.normal, term: 2, index: 2, data: bytes("") };
    expect(hex(encodeEntry(empty))).toBe("080010021802");
    expect(hex(encodeEntry({ ...empty, type: EntryType.confChange, data: bytes("0102") }))).toBe(
      "08011002180222020102",
    );
    // Go distinguishes empty data from nil data, but our log does not.
    expect(decodeEntry(bytes("0800 1002 1802 2200"))).toEqual(empty);
  });

  test("for a hard state", () => {
    const state = { term: 2, vote: 300n, commit: 38 };
    expect(hex(encodeHardState(state))).toBe("080210ac021826");
    expect(hex(encodeHardState(EMPTY_HARD_STATE))).toBe("080010001800");
  });

  test("for a ConfState, with one field per id", () => {
    const state = { voters: [1n, 300n], votersOutgoing: [4n], learners: [2n], learnersNext: [5n] };
    const message = toConfStateMessage({ ...state, autoLeave: true });
    expect(hex(library.encodeMessage(ConfStateSchema, message))).toBe(
      "0801 08ac02 1002 1804 2005 2801".replaceAll(" ", ""),
    );
  });

  test("for an empty snapshot and a snapshot with data", () => {
    const nobody = { voters: [], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
    expect(hex(encodeSnapshot({ index: 0, term: 0, confState: nobody, data: bytes("") }))).toBe(
      "12080a02280010001800",
    );
    const some = { index: 5, term: 2, confState: { ...nobody, voters: [1n] }, data: bytes("7b7d") };
    expect(hex(encodeSnapshot(some))).toBe(plain("0a027b7d 120a0a040801280010051802"));
  });

  test("for a stream's keep-alive heartbeat and a heartbeat between members", () => {
    const idle = raftMessage(MessageType.heartbeat, 0n, 0n, 0);
    const idleBytes = plain("080810001800200028003000 4000 4a0a12080a0228001000180050005800");
    expect(hex(encodeMessage(idle))).toBe(idleBytes);
    expect(encodeMessage(idle)).toHaveLength(30);
    expect(decodeMessage(bytes(idleBytes))).toEqual(idle);
    const beat = raftMessage(MessageType.heartbeat, 3n, 2n, 2, {
      commit: 6,
      context: bytes("0000000000000007"),
    });
    expect(hex(encodeMessage(beat))).toBe(
      plain("080810021803200228003000 4006 4a0a12080a0228001000180050005800 62080000000000000007"),
    );
  });
});

describe("the Raft codec", () => {
  test("round-trips entries in as many bytes as entrySize predicts", async () => {
    await fc.assert(
      fc.property(entry, (given) => {
        const written = encodeEntry(given);
        expect(written).toHaveLength(entrySize(given));
        expect(decodeEntry(written)).toEqual(given);
      }),
    );
  });

  test("round-trips hard states and snapshots", async () => {
    await fc.assert(
      fc.property(safe, uint64, safe, snapshot, (term, vote, commit, given) => {
        expect(decodeHardState(encodeHardState({ term, vote, commit }))).toEqual({ term, vote, commit });
        expect(decodeSnapshot(encodeSnapshot(given))).toEqual(given);
      }),
    );
  });

  test("round-trips messages in as many bytes as messageSize predicts", async () => {
    await fc.assert(
      fc.property(anyMessage, (given) => {
        const written = encodeMessage(given);
        expect(written).toHaveLength(messageSize(given));
        expect(decodeMessage(written)).toEqual(given);
      }),
    );
  });
});

/** With the round trips above, the same bytes also mean that our decoders read what the library writes. */
describe("the library writes the same bytes from raft.proto", () => {
  const SEEDED = { seed: 1, numRuns: 500 };
  const toEntryMessage = (given: Entry) => ({
    type: BigInt(given.type),
    term: BigInt(given.term),
    index: BigInt(given.index),
    ...(given.data.length > 0 && { data: given.data }),
  });

  test("for entries", async () => {
    await fc.assert(
      fc.property(entry, (given) => {
        expect(hex(encodeEntry(given))).toBe(hex(library.encodeMessage(EntrySchema, toEntryMessage(given))));
      }),
      SEEDED,
    );
  });

  test("for messages", async () => {
    await fc.assert(
      fc.property(anyMessage, (given) => {
        const carried = given.snapshot ?? { index: 0, term: 0, confState: EMPTY_CONF_STATE, data: bytes("") };
        const metadata = {
          confState: toConfStateMessage(carried.confState),
          index: BigInt(carried.index),
          term: BigInt(carried.term),
        };
        const expected = library.encodeMessage(MessageSchema, {
          type: BigInt(given.type),
          to: given.to,
          from: given.from,
          term: BigInt(given.term),
          logTerm: BigInt(given.logTerm),
          index: BigInt(given.index),
          entries: given.entries.map(toEntryMessage),
          commit: BigInt(given.commit),
          snapshot: { ...(carried.data.length > 0 && { data: carried.data }), metadata },
          reject: given.reject,
          rejectHint: BigInt(given.rejectHint),
          ...(given.context.length > 0 && { context: given.context }),
        });
        expect(hex(encodeMessage(given))).toBe(hex(expected));
      }),
      SEEDED,
    );
  });
});

describe("invalid input", () => {
  test.each([
    ["a local message type", () => decodeMessage(bytes("0813")), "unknown type 19"],
    ["an entry of an unknown type", () => decodeEntry(bytes("0803")), "malformed entry: unknown type 3"],
    ["an index beyond 2^53", () => decodeEntry(bytes("188080808080808010")), "field 3 is beyond 2^53"],
    ["a term beyond 2^53", () => decodeMessage(bytes("20ffffffffffffffffff01")), "field 4 is beyond"],
    ["a message with an invalid entry", () => decodeMessage(bytes("3a020803")), "malformed entry"],
    ["a commit index beyond 2^53", () => decodeHardState(bytes("188080808080808010")), "is beyond 2^53"],
    [
      "a snapshot's index beyond 2^53",
      () => decodeSnapshot(bytes("1209 108080808080808010")),
      "is beyond 2^53",
    ],
    [
      "a message with an invalid snapshot",
      () => decodeMessage(bytes("4a04 1203 1001")),
      "ends within a field",
    ],
    ["snapshot metadata of the wrong wire type", () => decodeSnapshot(bytes("1005")), "field 2 is not bytes"],
  ])("decoding rejects %s", (_, read, reason) => {
    expect(read).toThrow(RefusedError);
    expect(read).toThrow(reason);
  });

  test("encoding a storage thread's message throws InvariantError", () => {
    expect(() => encodeMessage(raftMessage(MessageType.storageAppend, 1n, 2n, 1))).toThrow(InvariantError);
  });

  test("a corrupted or truncated message either decodes or throws RefusedError", async () => {
    const outcome = (given: Uint8Array): unknown => {
      try {
        return decodeMessage(given);
      } catch (error) {
        return error instanceof RefusedError ? "refused" : error;
      }
    };
    await fc.assert(
      fc.property(anyMessage, fc.nat(), fc.nat(255), (given, place, byte) => {
        const written = encodeMessage(given);
        const changed = written.slice();
        changed[place % changed.length] = byte;
        expect(outcome(changed)).not.toBeInstanceOf(Error);
        expect(outcome(written.subarray(0, place % written.length))).not.toBeInstanceOf(Error);
      }),
      { numRuns: 2000 },
    );
  });
});
