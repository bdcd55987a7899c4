import { beforeEach, describe, expect, test } from "vitest";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { type Entry, NO_BYTES } from "#raft/message.ts";
import { Unstable } from "#raft/unstable.ts";
import { buildEntries } from "./support/members.ts";
import { SILENT } from "./support/silent-logger.ts";

const snapshot = { index: 4, term: 2, confState: EMPTY_CONF_STATE, data: NO_BYTES };
const ids = (entries: readonly Entry[]): string[] => entries.map(({ term, index }) => `${term}/${index}`);

/** Entries 1/3, 1/4, 1/5 after two that are stored. */
let unstable: Unstable;
beforeEach(() => {
  unstable = new Unstable(3, SILENT);
  unstable.truncateAndAppend(buildEntries(1, 1, 1, 1, 1).slice(2));
});

const all = (): string[] => ids(unstable.slice(unstable.offset, unstable.offset + unstable.length, Infinity));

describe("unstable entries", () => {
  test("are not returned again while being written, but stay readable until stable", () => {
    expect(ids(unstable.nextEntries())).toEqual(["1/3", "1/4", "1/5"]);
    unstable.acceptInProgress();
    expect(unstable.hasNextEntries()).toBe(false);
    expect(unstable.nextEntries()).toEqual([]);
    expect(unstable.term(5)).toBe(1);
    unstable.stableTo(1, 4);
    expect(all()).toEqual(["1/5"]);
    expect(unstable.hasNextEntries()).toBe(false);
    unstable.stableTo(1, 5);
    expect([unstable.length, unstable.offset]).toEqual([0, 6]);
  });

  test("are returned again if they are replaced while being written", () => {
    unstable.acceptInProgress();
    unstable.truncateAndAppend(buildEntries(1, 1, 1, 2).slice(3));
    expect(all()).toEqual(["1/3", "2/4"]);
    expect(ids(unstable.nextEntries())).toEqual(["2/4"]);
  });

  test.each([
    { name: "a different term", term: 2, index: 4 },
    { name: "an index after the last entry", term: 1, index: 6 },
    { name: "an index before the first entry", term: 1, index: 2 },
  ])("stay unstable after stableTo() with $name", ({ term, index }) => {
    unstable.stableTo(term, index);
    expect(all()).toEqual(["1/3", "1/4", "1/5"]);
  });
});

describe("appending to the unstable log", () => {
  test("extends it, truncates it or replaces it, depending on the first index", () => {
    unstable.truncateAndAppend(buildEntries(1, 1, 1, 1, 1, 2).slice(5));
    expect(all()).toEqual(["1/3", "1/4", "1/5", "2/6"]);
    unstable.truncateAndAppend(buildEntries(1, 1, 1, 3).slice(3));
    expect(all()).toEqual(["1/3", "3/4"]);
    unstable.truncateAndAppend(buildEntries(1, 4).slice(1));
    expect(all()).toEqual(["4/2"]);
    expect([unstable.offset, unstable.offsetInProgress]).toEqual([2, 2]);
  });

  test("rejects gaps, and does not mutate entries returned earlier", () => {
    const handedOut = unstable.nextEntries();
    unstable.truncateAndAppend(buildEntries(1, 1, 1, 3).slice(3));
    expect(ids(handedOut)).toEqual(["1/3", "1/4", "1/5"]);
    expect(() => unstable.truncateAndAppend(buildEntries(1, 1, 1, 1, 1, 1).slice(5))).toThrow(
      "append at 6 leaves a gap after the unstable log's end 5",
    );
    expect(() =>
      unstable.truncateAndAppend([...buildEntries(1, 1, 1, 1), ...buildEntries(1)].slice(2)),
    ).toThrow("entry 1 appended instead of 5");
    expect(() => unstable.slice(2, 4, Infinity)).toThrow("unstable slice [2, 4) is outside [3, 5)");
  });
});

describe("an unstable snapshot", () => {
  beforeEach(() => unstable.restore(snapshot));

  test("replaces all entries", () => {
    expect([unstable.length, unstable.offset, unstable.lastIndex()]).toEqual([0, 5, 4]);
    expect([unstable.term(4), unstable.term(3), unstable.term(5)]).toEqual([2, undefined, undefined]);
  });

  test("is returned once, and released when it is stable", () => {
    expect(unstable.nextSnapshot()).toBe(snapshot);
    unstable.acceptInProgress();
    expect(unstable.nextSnapshot()).toBeUndefined();
    unstable.stableSnapTo(3);
    expect(unstable.snapshot).toBe(snapshot);
    unstable.stableSnapTo(4);
    expect(unstable.snapshot).toBeUndefined();
  });

  test("is not made stable by the write of an entry at its index", () => {
    unstable.stableTo(2, 4);
    expect(unstable.snapshot).toBe(snapshot);
    expect(unstable.offset).toBe(5);
  });
});
