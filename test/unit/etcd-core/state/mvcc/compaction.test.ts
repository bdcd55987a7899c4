import { describe, expect, test } from "vitest";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import { KeySpace } from "#etcd-core/state/mvcc/key-space.ts";
import { NEVER_COMPACTED } from "#etcd-core/state/mvcc/key-store.ts";
import { decodeRevisionKey } from "#etcd-core/storage/revision-key.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { PlainLeases } from "./support/leases.ts";
import { buildDelete, buildPut, buildRange } from "./support/requests.ts";

const open = (backend: MemoryBackend): KeySpace =>
  runToEnd(KeySpace.openInSteps(backend, new PlainLeases(new Set())));

function finish(space: KeySpace): void {
  while (space.compactSlice());
}

/** Formats the stored revisions, such as `2 3t`, where `t` marks a tombstone. */
const formatRevisions = (backend: MemoryBackend): string =>
  [...backend.revisions(0)].map(({ main, isTombstone }) => `${main}${isTombstone ? "t" : ""}`).join(" ");

function readMarker(backend: MemoryBackend, key: string): number | undefined {
  const value = backend.get("meta", key);
  return value === undefined ? undefined : decodeRevisionKey(value).main;
}

/** Puts the key `a` at revisions 2, 3 and 5, and deletes it at 4 and 6. */
function openWithHistory(backend: MemoryBackend): KeySpace {
  const space = open(backend);
  for (const step of ["put", "put", "delete", "put", "delete"])
    if (step === "put") space.put(buildPut("a"));
    else space.deleteRange(buildDelete("a"));
  space.put(buildPut("b"));
  return space;
}

describe("compacting a key's history", () => {
  test.each([
    [2, "2 3 4t 5 6t 7"],
    [3, "3 4t 5 6t 7"],
    [4, "4t 5 6t 7"],
    [5, "5 6t 7"],
    [6, "6t 7"],
    [7, "7"],
  ])("at revision %i leaves the revisions %j", (revision, expected) => {
    const backend = new MemoryBackend();
    const space = openWithHistory(backend);
    space.compact(revision);
    finish(space);
    expect(formatRevisions(backend)).toBe(expected);
    expect(space.finishedCompactRevision).toBe(revision);
    const restarted = open(backend);
    expect([restarted.revision, restarted.compactRevision, restarted.keyCount]).toEqual([7, revision, 1]);
    restarted.put(buildPut("c"));
    restarted.compact(8);
    finish(restarted);
    expect(formatRevisions(backend)).toBe("7 8");
  });
});

describe("the compact revision", () => {
  test("may be 0 once, before any other compaction", () => {
    const space = openWithHistory(new MemoryBackend());
    expect(space.compactRevision).toBe(NEVER_COMPACTED);
    expect(space.compact(0).header?.revision).toBe(7n);
    expect(() => space.compact(0)).toThrow(RPC_ERRORS.compacted);
    finish(space);
    expect(space.finishedCompactRevision).toBe(0);
  });

  test("must be above the previous one and not in the future", () => {
    const space = openWithHistory(new MemoryBackend());
    space.compact(7);
    expect(() => space.compact(7)).toThrow(RPC_ERRORS.compacted);
    expect(() => space.compact(6)).toThrow(RPC_ERRORS.compacted);
    expect(() => space.compact(8)).toThrow(RPC_ERRORS.futureRevision);
  });
});

describe("compaction markers in the backend", () => {
  test("scheduledCompactRev is written at once, and finishedCompactRev on completion", () => {
    const backend = new MemoryBackend();
    const space = openWithHistory(backend);
    space.compact(5);
    expect([readMarker(backend, "scheduledCompactRev"), readMarker(backend, "finishedCompactRev")]).toEqual([
      5,
      undefined,
    ]);
    finish(space);
    expect([readMarker(backend, "scheduledCompactRev"), readMarker(backend, "finishedCompactRev")]).toEqual([
      5, 5,
    ]);
  });

  test("a compaction that a crash interrupted resumes after the restart", () => {
    const backend = new MemoryBackend();
    openWithHistory(backend).compact(5);
    const restarted = open(backend);
    expect([restarted.compactRevision, restarted.finishedCompactRevision]).toEqual([5, NEVER_COMPACTED]);
    expect(() => restarted.range(buildRange("a", "", { revision: 4n }))).toThrow(RPC_ERRORS.compacted);
    finish(restarted);
    expect(formatRevisions(backend)).toBe("5 6t 7");
    expect(readMarker(backend, "finishedCompactRev")).toBe(5);
  });

  test("the current revision survives the removal of the last tombstone", () => {
    const backend = new MemoryBackend();
    const space = open(backend);
    space.put(buildPut("a"));
    space.deleteRange(buildDelete("a"));
    space.compact(3);
    finish(space);
    backend.deleteRevisions([{ main: 3, sub: 0 }]);
    expect(open(backend).revision).toBe(3);
  });
});

test("a second compaction waits until the first has finished", () => {
  const backend = new MemoryBackend();
  const space = open(backend);
  for (let at = 0; at < 6000; at += 1) space.put(buildPut(String(at % 5000)));
  space.compact(3000);
  space.compactSlice();
  space.compact(6001);
  const finished = new Set<number>();
  for (let isMore = true; isMore;) {
    isMore = space.compactSlice();
    finished.add(space.finishedCompactRevision);
  }
  expect([...finished]).toEqual([NEVER_COMPACTED, 3000, 6001]);
  expect([...backend.revisions(0)].length).toBe(5000);
});

test("a compaction slice removes at most 1000 revisions", () => {
  const backend = new MemoryBackend();
  const space = open(backend);
  for (let at = 0; at < 5000; at += 1) space.put(buildPut("a"));
  space.compact(space.revision);
  let before = 5000;
  let most = 0;
  while (space.compactSlice()) {
    const now = [...backend.revisions(0)].length;
    most = Math.max(most, before - now);
    before = now;
  }
  expect(before).toBe(1);
  expect(most).toBe(1000);
});

test("a compaction removes the revisions of all keys in the order in which they were written", () => {
  const backend = new MemoryBackend();
  const space = open(backend);
  // These keys fill several chunks of the index, and their order is not that of their revisions.
  for (let at = 0; at < 1500; at += 1) space.put(buildPut(String((at * 7) % 600)));
  space.compact(space.revision);
  while (space.compactSlice(50)) {
    const mains = [...backend.revisions(0)].map(({ main }) => main);
    expect(mains[0]).toBe(2 + space.compactedCount);
  }
  expect(space.compactedCount).toBe(900);
});

test("a deleted key stays deleted, and HashKV stays the same, wherever a restart interrupts the compaction", async () => {
  const hashes = new Set<number>();
  for (let slices = 0, isMore = true; isMore; slices += 1) {
    const backend = new MemoryBackend();
    const space = openWithHistory(backend);
    space.compact(7);
    for (let at = 0; at < slices; at += 1) isMore = space.compactSlice(1);
    hashes.add(await backend.takeView().hashKv(7, 7));
    const restarted = open(backend);
    expect(restarted.range(buildRange("a")).kvs, `after ${slices} slices`).toEqual([]);
    finish(restarted);
    expect(formatRevisions(backend)).toBe("7");
  }
  expect(hashes.size).toBe(1);
});
