import { readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readData } from "#agent/member/data/read-data.ts";
import { encodeMemberContext, encodePromoteContext } from "#etcd-api/peers/member-json.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { confChangeV1 } from "#raft/conf.ts";
import { toConfChangeEntry } from "#raft/conf-entry.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import {
  createDatabase,
  OLD_CLUSTER,
  OLD_MEMBER,
  storeMember,
  toEntries,
} from "#test/unit/agent/backup/jobs/stored-machine.ts";
import { buildPut } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { writeBbolt } from "#test/unit/etcd-core/storage/support/files.ts";

const IDS = { clusterId: formatId(OLD_CLUSTER.id), memberId: formatId(OLD_MEMBER.id) };

async function storeWithSnapshot() {
  const files = await storeMember({
    applied: [{ put: buildPut("a", "value") }],
    writeMore: (wal) => wal.mark({ index: 2, term: 2, confState: undefined }),
  });
  writeFileSync(join(files.snapshots, "0000000000000002-0000000000000002.snap"), "");
  return files;
}

type Files = Awaited<ReturnType<typeof storeWithSnapshot>>;

function overwrite({ segment }: Files): void {
  writeFileSync(segment, readFileSync(segment, "latin1").replace("value", "XXXXX"), "latin1");
}

function addLearner(id: bigint, url = `http://m${id}:2380`) {
  const member = { id, name: "", peerUrls: [url], clientUrls: [], isLearner: true };
  return toConfChangeEntry(confChangeV1("addLearnerNode", id, encodeMemberContext(member)));
}

test.for<[string, (files: Files) => unknown, string]>([
  ["a changed byte in the log", overwrite, "the log is damaged"],
  ["a truncated database", ({ db }) => truncateSync(db, 9000), "is damaged"],
  ["a missing database", ({ db }) => rmSync(db), "is missing, or older"],
  ["an empty database in place of a lost one", ({ db }) => writeBbolt(db, () => {}), "is missing, or older"],
  [
    "a database that is older than the snapshot",
    async ({ db }) => writeFileSync(db, await createDatabase([])),
    "is missing, or older",
  ],
])("%s proves that a member's data is damaged, but its IDs stay known", async ([, harm, reason]) => {
  const files = await storeWithSnapshot();
  expect(readData(files.location)).not.toHaveProperty("damage");
  await harm(files);
  expect(readData(files.location)).toMatchObject({
    ...IDS,
    damage: expect.stringContaining(reason) as string,
  });
});

test("a database without a log is damaged", async () => {
  const { location, directory } = await storeWithSnapshot();
  rmSync(directory, { recursive: true });
  expect(readData(location)?.damage).toContain("has no log");
});

test("an interrupted snapshot installation and a torn log do not count as damage", async () => {
  const { location, db, segment, snapshots } = await storeWithSnapshot();
  renameSync(db, join(snapshots, "0000000000000002.snap.db"));
  writeFileSync(db, await createDatabase([]));
  expect(readData(location)).not.toHaveProperty("damage");
  truncateSync(segment, readFileSync(segment).indexOf("value"));
  expect(readData(location)).not.toHaveProperty("damage");
});

test("a wrong --wal-dir and files that are in use do not count as damage", async () => {
  const files = await storeWithSnapshot();
  expect(() => readData({ ...files.location, walDir: createTemporaryFolder() })).toThrow("--wal-dir");
  overwrite(files);
  const lock = lockDataDir(files.location.dataDir);
  expect(() => readData(files.location)).toThrow("is in use");
  lock.release();
});

test("the cluster version is the last one in the log", async () => {
  const pending = ["3.6.0", "3.5.0"].map((ver) => ({ clusterVersionSet: { ver } }));
  const { location } = await storeMember({ pending });
  expect(readData(location)?.format).toEqual({
    clusterVersion: "3.5.0",
    hasV2Entries: false,
    hasStaleLearners: false,
  });
});

test("the members include uncommitted changes, but not rejected or overwritten ones", async () => {
  const { location } = await storeMember({
    pending: [
      addLearner(1n),
      // A second learner is one too many.
      addLearner(2n),
      {
        clusterMemberAttrSet: {
          memberID: 1n,
          memberAttributes: { name: "m1", clientUrls: ["http://m1:2379"] },
        },
      },
      toConfChangeEntry(confChangeV1("addNode", 1n, encodePromoteContext(1n))),
      addLearner(3n, "http://m1:2380"),
      addLearner(4n),
    ],
    writeMore: (wal) =>
      wal.append([{ entries: toEntries(3, 7, [addLearner(5n)]), hardState: undefined }], true),
  });
  expect(readData(location)?.members).toMatchObject([
    { id: "1", name: "m1", clientUrls: ["http://m1:2379"], isLearner: false },
    { id: "5", name: "", isLearner: true },
    { id: IDS.memberId, name: "default" },
  ]);
});
