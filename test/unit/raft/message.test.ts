import { describe, expect, test } from "vitest";
import {
  countEntriesWithin,
  entriesSize,
  entrySize,
  isLocalType,
  isResponseType,
  MessageType,
  payloadSize,
} from "#raft/message.ts";

describe("entry sizes match etcd's encoding (raftpb.Entry.Size)", () => {
  // Type, term and index are always written, each with a one-byte tag. Data is only written if there is any.
  test.each([
    { entry: { term: 0, index: 0, data: 0 }, bytes: 6 },
    { entry: { term: 1, index: 127, data: 0 }, bytes: 6 },
    { entry: { term: 1, index: 128, data: 0 }, bytes: 7 },
    { entry: { term: 1, index: 16_384, data: 0 }, bytes: 8 },
    { entry: { term: 1, index: Number.MAX_SAFE_INTEGER, data: 0 }, bytes: 13 },
    { entry: { term: 1, index: 1, data: 1 }, bytes: 9 },
    { entry: { term: 1, index: 1, data: 128 }, bytes: 6 + 3 + 128 },
  ])("$entry takes $bytes bytes", ({ entry: { term, index, data }, bytes }) => {
    expect(entrySize({ type: 0, term, index, data: new Uint8Array(data) })).toBe(bytes);
  });

  const entries = [1, 2, 3].map((index) => ({ type: 0 as const, term: 1, index, data: new Uint8Array(10) }));

  test("entriesSize and payloadSize sum over several entries", () => {
    expect([entriesSize(entries), payloadSize(entries)]).toEqual([54, 30]);
  });

  test.each([
    { max: 0, count: 1 },
    { max: 35, count: 1 },
    { max: 36, count: 2 },
    { max: 54, count: 3 },
    { max: Infinity, count: 3 },
  ])("a limit of $max bytes admits $count entries (always at least one)", ({ max, count }) => {
    expect(countEntriesWithin(entries, 0, 3, max)).toBe(count);
    expect(countEntriesWithin(entries, 3, 3, max)).toBe(0);
  });
});

test("local and response message types have the expected wire numbers", () => {
  const numbers = (is: (type: MessageType) => boolean): number[] => Object.values(MessageType).filter(is);
  expect(numbers(isLocalType)).toEqual([0, 1, 10, 11, 12, 19, 20, 21, 22]);
  expect(numbers(isResponseType)).toEqual([4, 6, 9, 10, 16, 18, 20, 22]);
});
