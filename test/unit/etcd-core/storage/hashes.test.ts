import { crc32c } from "@node-rs/crc32";
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { computeKvHash } from "#etcd-core/storage/hashes.ts";
import { encodeRevisionKey, FINISHED_COMPACTION } from "#etcd-core/storage/revision-key.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { encodeTestKeyValue } from "./support/key-values.ts";

type Change = readonly [main: number, key: string, value?: string];

/** A change without a value is a deletion. */
function buildBackend(changes: readonly Change[]): MemoryBackend {
  const backend = new MemoryBackend();
  for (const [main, key, value] of changes)
    backend.putRevision(main, 0, value === undefined, encodeTestKeyValue(key, value));
  return backend;
}

/** Hashes exactly these changes. */
function hashChanges(changes: readonly Change[]): number {
  const parts = changes.flatMap(([main, key, value]) => [
    encodeRevisionKey(main, 0, value === undefined),
    encodeTestKeyValue(key, value),
  ]);
  return crc32c(Buffer.concat([Buffer.from("key"), ...parts]));
}

const HISTORY: readonly Change[] = [
  [2, "a", "1"],
  [3, "b", "1"],
  [4, "a", "2"],
  [5, "b"],
  [6, "c", "1"],
  [7, "a", "3"],
  [8, "b", "2"],
];

const hashKv = (changes: readonly Change[], revision: number, compact: number): Promise<number> =>
  buildBackend(changes).takeView().hashKv(revision, compact);

test("before any compaction, HashKV covers all revisions up to the requested one", async () => {
  for (let revision = 1; revision <= 8; revision += 1)
    expect(await hashKv(HISTORY, revision, -1)).toBe(
      hashChanges(HISTORY.filter(([main]) => main <= revision)),
    );
});

test.each([
  { compact: 4, revision: 4, counted: [3, 4] },
  { compact: 4, revision: 5, counted: [4, 5] },
  { compact: 4, revision: 8, counted: [5, 6, 7, 8] },
  { compact: 5, revision: 5, counted: [4] },
  { compact: 5, revision: 6, counted: [4, 6] },
  { compact: 7, revision: 8, counted: [6, 7, 8] },
])(
  "after compaction to $compact, HashKV at $revision covers revisions $counted",
  async ({ compact, revision, counted }) => {
    const expected = hashChanges(HISTORY.filter(([main]) => counted.includes(main)));
    expect(await hashKv(HISTORY, revision, compact)).toBe(expected);
    // The hash is the same once the compacted revisions have been removed.
    const removed = HISTORY.filter(([main]) => main > compact || isKeptByCompaction(main, compact));
    expect(await hashKv(removed, revision, compact)).toBe(expected);
  },
);

/** A compaction keeps each key's newest revision up to the compact revision, unless that is an older tombstone. */
function isKeptByCompaction(main: number, compact: number, history = HISTORY): boolean {
  const [, key, value] = history.find(([each]) => each === main) ?? [0, ""];
  const newer = history.some(([each, other]) => other === key && each > main && each <= compact);
  return !newer && (value !== undefined || main === compact);
}

test("HashKV covers no revision if all keys are deleted as of the compact revision", async () => {
  const gone: readonly Change[] = [
    [2, "a", "1"],
    [3, "a"],
  ];
  expect(await hashKv(gone, 3, 3)).toBe(hashChanges([]));
});

test("if all keys are deleted after a compaction, HashKV covers all that it kept, as in etcd", async () => {
  const gone: readonly Change[] = [
    [2, "a", "1"],
    [3, "b", "1"],
    [4, "a"],
    [5, "b"],
  ];
  expect(await hashKv(gone, 4, 3)).toBe(hashChanges(gone.slice(1, 3)));
  expect(await hashKv(gone, 5, 3)).toBe(hashChanges(gone));
  const another: readonly Change[] = [...gone, [6, "c", "1"]];
  expect(await hashKv(another, 6, 3)).toBe(hashChanges(another.slice(2)));
});

test("a compaction's hash counts a key deleted at the hashed revision as still present, as in etcd", async () => {
  const gone: readonly Change[] = [
    [2, "a", "1"],
    [3, "b", "1"],
    [4, "a"],
    [5, "b"],
  ];
  const view = buildBackend(gone).takeView();
  expect(await view.hashKv(5, 3)).toBe(hashChanges(gone));
  expect(await view.hashKv(5, 3, true)).toBe(hashChanges(gone.slice(2)));
});

test("a finished compaction spares HashKV a scan, and changes no hash", async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom("a", "b", "c"), fc.boolean()), { minLength: 1 });
  await fc.assert(
    fc.property(steps, fc.nat(), fc.nat(), fc.boolean(), (drawn, first, second, isCompaction) => {
      const all = drawn.map(([key, isPut], at): Change => (isPut ? [at + 2, key, "v"] : [at + 2, key]));
      const compact = 2 + (first % all.length);
      const revision = compact + (second % (all.length + 2 - compact));
      const finished = buildBackend(
        all.filter(([main]) => main > compact || isKeptByCompaction(main, compact, all)),
      );
      finished.put("meta", FINISHED_COMPACTION, encodeRevisionKey(compact, 0, false));
      const scans = vi.spyOn(finished, "revisions");
      const expected = computeKvHash(buildBackend(all), revision, compact, isCompaction);
      expect(computeKvHash(finished, revision, compact, isCompaction)).toBe(expected);
      const mayLeaveNoKey = all[revision - 2]?.[2] === undefined;
      expect(scans.mock.calls.length).toBeLessThanOrEqual(mayLeaveNoKey ? 3 : 2);
    }),
  );
});

test("the whole-database hash ignores the consistent index and term", async () => {
  const backend = buildBackend(HISTORY);
  const before = await backend.takeView().hash();
  backend.setConsistentIndex(12, 3);
  expect(await backend.takeView().hash()).toBe(before);
  backend.put("meta", "scheduledCompactRev", new Uint8Array(17));
  expect(await backend.takeView().hash()).not.toBe(before);
});
