import { closeSync, openSync, rmSync, truncateSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { inspectData } from "#agent/member/data/inspect-data.ts";
import { lockDataDir } from "#etcd/data-dir/data-dir-lock.ts";
import { dataPaths } from "#etcd/data-dir/data-paths.ts";
import { createWal } from "#etcd/wal/wal.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { EntryType } from "#raft/message.ts";
import { fill, writeBbolt } from "#test/node/storage/support/files.ts";
import { temporaryFolder } from "#test/support/temporary-folder.ts";

const IDENTITY = { nodeId: 3n, clusterId: 7n };
const SNAPSHOT = "0000000000000001-0000000000000002.snap";

/** A member with a snapshot at index 2. */
async function memberData() {
  const config = { dataDir: temporaryFolder(), walDir: "" };
  const { wal: directory, snapshots } = dataPaths(config);
  makeDirectory(snapshots);
  const entries = [1, 2].map((index) => ({
    type: EntryType.normal,
    term: 1,
    index,
    data: new Uint8Array(99).fill(1),
  }));
  const options = { directory, logger: silentLogger, unsafeNoFsync: true, segmentBytes: 4096 };
  const wal = await createWal(options, IDENTITY, { entries, hardState: { term: 1, vote: 0n, commit: 2 } });
  await wal.mark({ index: 2, term: 1, confState: undefined });
  await wal.close();
  writeFileSync(join(snapshots, SNAPSHOT), "");
  const [db, segment] = [join(snapshots, "db"), join(directory, "0000000000000000-0000000000000000.wal")];
  await writeBbolt(db, fill(3, 2));
  return { config, db, segment, snapshots, directory };
}

type Files = Awaited<ReturnType<typeof memberData>>;

function overwrite({ segment }: Files): void {
  const file = openSync(segment, "r+");
  writeSync(file, "XXXX", 150);
  closeSync(file);
}

test.for<[string, (files: Files) => unknown, string]>([
  ["a changed byte in the log", overwrite, "the log is damaged"],
  ["a missing log", ({ directory }) => rmSync(directory, { recursive: true }), "has no log"],
  ["a truncated database", ({ db }) => truncateSync(db, 9000), "is damaged"],
  ["a missing database", ({ db }) => rmSync(db), "is missing, or older"],
  [
    "a database that is older than the snapshot",
    ({ db }) => writeBbolt(db, fill(3, 1)),
    "is missing, or older",
  ],
])("%s proves that a member's data is damaged", async ([, harm, reason]) => {
  const files = await memberData();
  expect(inspectData(files.config)).toEqual({ type: "member", ...IDENTITY, members: [] });
  await harm(files);
  expect(inspectData(files.config)).toEqual({
    type: "damaged",
    reason: expect.stringContaining(reason) as string,
  });
});

test("the traces of a crash are no damage", async () => {
  const { config, db, segment, snapshots } = await memberData();
  await writeBbolt(db, fill(3, 1));
  writeFileSync(join(snapshots, "0000000000000002.snap.db"), "");
  expect(inspectData(config)?.type).toBe("member");
  truncateSync(segment, 200);
  expect(inspectData(config)?.type).toBe("member");
});

test("a wrong --wal-dir, or files that are in use, prove no damage", async () => {
  const files = await memberData();
  expect(() => inspectData({ ...files.config, walDir: temporaryFolder() })).toThrow("--wal-dir");
  overwrite(files);
  const lock = lockDataDir(files.config.dataDir);
  expect(() => inspectData(files.config)).toThrow("is in use");
  lock.release();
});
