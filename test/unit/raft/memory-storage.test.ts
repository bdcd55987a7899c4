import { beforeEach, describe, expect, test } from "vitest";
import { RefusedError } from "#lib/errors.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { MemoryStorage } from "#raft/memory-storage.ts";
import { NO_BYTES } from "#raft/message.ts";
import { COMPACTED, UNAVAILABLE } from "#raft/storage.ts";
import { buildEntries } from "./support/members.ts";

let storage: MemoryStorage;
beforeEach(() => {
  storage = new MemoryStorage();
  storage.append(buildEntries(1, 1, 2, 2, 3));
});

const log = (): string[] => {
  const entries = storage.entries(storage.firstIndex(), storage.lastIndex() + 1, Infinity);
  return typeof entries === "string" ? [entries] : entries.map(({ term, index }) => `${term}/${index}`);
};
const snapshotAt = (index: number): Parameters<MemoryStorage["applySnapshot"]>[0] => ({
  index,
  term: 2,
  confState: { ...EMPTY_CONF_STATE, voters: [1n] },
  data: NO_BYTES,
});

test("a new MemoryStorage is empty", () => {
  const empty = new MemoryStorage();
  expect([empty.firstIndex(), empty.lastIndex(), empty.term(0), empty.term(1)]).toEqual([
    1,
    0,
    0,
    UNAVAILABLE,
  ]);
  expect(empty.initialState()).toEqual({
    hardState: { term: 0, vote: 0n, commit: 0 },
    confState: EMPTY_CONF_STATE,
  });
});

describe("appending", () => {
  test("replaces stored entries from the first appended index on", () => {
    storage.append(buildEntries(1, 1, 4).slice(2));
    expect(log()).toEqual(["1/1", "1/2", "4/3"]);
  });

  test("skips compacted entries, rejects a gap, and does not mutate slices returned earlier", () => {
    const given = storage.entries(3, 6, Infinity);
    storage.compact(2);
    storage.append(buildEntries(1, 1, 5));
    expect(log()).toEqual(["5/3"]);
    expect(given).toEqual(buildEntries(1, 1, 2, 2, 3).slice(2));
    expect(() => storage.append(buildEntries(1, 1, 1, 1, 1).slice(4))).toThrow(
      "append at 5 leaves a gap after the last index 3",
    );
  });
});

describe("compaction", () => {
  test("discards entries but keeps the term of the last one discarded", () => {
    storage.compact(3);
    expect(log()).toEqual(["2/4", "3/5"]);
    expect([storage.term(3), storage.term(2)]).toEqual([2, COMPACTED]);
    expect(storage.entries(3, 5, Infinity)).toBe(COMPACTED);
    expect(storage.entries(5, 7, Infinity)).toBe(UNAVAILABLE);
  });

  test("is rejected at a compacted index, and fails an assertion past the last index", () => {
    storage.compact(3);
    expect(() => storage.compact(3)).toThrow(RefusedError);
    expect(() => storage.compact(6)).toThrow("compact to 6 is past the last index 5");
  });

  test("of the whole log keeps the last index and its term", () => {
    storage.compact(5);
    expect([storage.firstIndex(), storage.lastIndex()]).toEqual([6, 5]);
    expect(storage.term(5)).toBe(3);
  });
});

describe("snapshots", () => {
  test("can be created only at an index in the log that is after the previous snapshot", () => {
    const confState = { ...EMPTY_CONF_STATE, voters: [7n] };
    expect(storage.createSnapshot(4, confState, NO_BYTES)).toMatchObject({ index: 4, term: 2, confState });
    expect(storage.createSnapshot(5, undefined, NO_BYTES)).toMatchObject({ index: 5, term: 3, confState });
    expect(storage.snapshot().index).toBe(5);
    expect(() => storage.createSnapshot(5, undefined, NO_BYTES)).toThrow(RefusedError);
    expect(() => storage.createSnapshot(9, undefined, NO_BYTES)).toThrow("snapshot at 9 is unavailable");
    expect(log()).toHaveLength(5);
  });

  test("replace the whole log when applied, and are rejected if out of date", () => {
    storage.applySnapshot(snapshotAt(9));
    expect([storage.firstIndex(), storage.lastIndex(), storage.term(9)]).toEqual([10, 9, 2]);
    expect(storage.initialState().confState.voters).toEqual([1n]);
    expect(() => storage.applySnapshot(snapshotAt(9))).toThrow(RefusedError);
  });
});
