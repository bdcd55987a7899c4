import { expect, test } from "vitest";
import { BboltDatabase, type BboltSource } from "#etcd-core/bbolt/database.ts";
import { layOutFile } from "#etcd-core/bbolt/writer.ts";
import { computeBboltStatus } from "#etcd-core/storage/bbolt-status.ts";
import {
  buildRestoredBuckets,
  type RestoreOptions,
  readLatestRevision,
} from "#etcd-core/storage/restored-database.ts";
import { buildBboltFile, fill } from "./support/files.ts";

const RESTORING: RestoreOptions = {
  index: 3,
  term: 1,
  members: [
    { key: Buffer.from("b"), value: Buffer.from("{b}") },
    { key: Buffer.from("a"), value: Buffer.from("{a}") },
  ],
  confState: "{}",
  bumpTo: undefined,
};

async function database(): Promise<BboltDatabase> {
  const bytes = await buildBboltFile((backend) => {
    fill(500, 900)(backend);
    backend.put("members", "old", Buffer.from("{}"));
    backend.put("members_removed", "older", Buffer.from("removed"));
    backend.put("meta", "scheduledCompactRev", Buffer.from("kept"));
  });
  return new BboltDatabase(bboltBytes("saved", bytes));
}

function restoreDatabase(from: BboltDatabase, restoring: RestoreOptions): BboltDatabase {
  return new BboltDatabase(
    bboltBytes("restored", Buffer.concat([...layOutFile(buildRestoredBuckets(from, restoring), 1).chunks()])),
  );
}

function items(source: BboltDatabase, bucket: string): string[] {
  return [...source.items(bucket)].map(
    ({ key, value }) => `${Buffer.from(key).toString("latin1")} ${Buffer.from(value).toString("latin1")}`,
  );
}

test("a restore replaces the members and the consistent index, and keeps the other data", async () => {
  const from = await database();
  const to = restoreDatabase(from, RESTORING);
  expect(items(to, "members")).toEqual(["a {a}", "b {b}"]);
  expect(items(to, "members_removed")).toEqual([]);
  expect(items(to, "meta")).toEqual([
    "confState {}",
    "consistent_index \u0000\u0000\u0000\u0000\u0000\u0000\u0000\u0003",
    "scheduledCompactRev kept",
    "term \u0000\u0000\u0000\u0000\u0000\u0000\u0000\u0001",
  ]);
  for (const bucket of ["key", "lease", "auth"]) expect(items(to, bucket)).toEqual(items(from, bucket));
  expect(readLatestRevision(to)).toBe(500);
});

test("a restore makes a bumped revision the latest one and marks it compacted", async () => {
  const to = restoreDatabase(await database(), { ...RESTORING, bumpTo: 1500 });
  expect(readLatestRevision(to)).toBe(1500);
  expect([...to.items("key")].at(-1)?.value).toHaveLength(0);
  expect(items(to, "meta")).toContain(
    `scheduledCompactRev ${Buffer.from("00000000000005dc5f0000000000000000", "hex").toString("latin1")}`,
  );
});

test("an empty database reports revision 0", async () => {
  const empty = new BboltDatabase(bboltBytes("empty", await buildBboltFile(() => {})));
  expect(readLatestRevision(empty)).toBe(0);
  expect(computeBboltStatus(empty)).toMatchObject({ revision: 0, totalKey: 0 });
});

/** A file in memory. */
function bboltBytes(name: string, bytes: Uint8Array): BboltSource {
  return { name, size: bytes.length, read: (at, length) => bytes.subarray(at, at + length) };
}
