/** Data directories that a member must not start from. Each rejection leaves the files unchanged. */

import { closeSync, openSync, readdirSync, readSync, renameSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { afterEach, beforeEach, expect, test } from "vitest";
import { encodeMessage } from "#etcd-api/proto/codec.ts";
import { InternalRaftRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { encodeRequest } from "#etcd-api/proto/request-codec.ts";
import { readMembers } from "#etcd-core/cluster/member-buckets.ts";
import { RaftCluster } from "#etcd-core/cluster/raft-cluster.ts";
import { VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { SnapshotFolder } from "#etcd-core/snap/snapshot-folder.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { exportSnapshot } from "#etcd-core/storage/export-backend.ts";
import { createWal } from "#etcd-core/wal/wal.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { EntryType } from "#raft/message.ts";
import { quorate } from "#test/unit/cli/support/command.ts";
import { writeBbolt } from "#test/unit/etcd-core/storage/support/files.ts";
import { write } from "#test/unit/etcd-core/storage/support/key-values.ts";
import { put } from "#test/unit/node/member/group.ts";
import { failIfBootstrapped, Lab, type MemberSlot, newCluster } from "#test/unit/node/member/running.ts";

let lab: Lab;
let place: MemberSlot;
beforeEach(async () => {
  lab = new Lab();
  place = await lab.reserveSlot("a");
});
afterEach(() => lab.end());

const memberPath = (name: string): string => join(place.dataDir, "member", name);

/** Reads in chunks, because a WAL segment has 64 MB. */
function computeChecksum(path: string): number {
  const chunk = Buffer.allocUnsafe(256 * 1024);
  const fd = openSync(path, "r");
  let crc = 0;
  for (let length = readSync(fd, chunk); length > 0; length = readSync(fd, chunk))
    crc = crc32(chunk.subarray(0, length), crc);
  closeSync(fd);
  return crc;
}

/** A checksum of each file, except for the empty lock files. */
function computeChecksums(): Record<string, number> {
  const paths = readdirSync(lab.dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.endsWith("lock"))
    .map(({ parentPath, name }) => join(parentPath, name));
  return Object.fromEntries(paths.map((path) => [path, computeChecksum(path)]));
}

/** Starts the member, checks that no file changed, and returns the error message. */
async function expectStartToFail(flags: readonly string[] = []): Promise<string> {
  const before = computeChecksums();
  const message = await lab.start(place, newCluster([place]), flags).then(() => "started", String);
  expect(computeChecksums()).toEqual(before);
  return message;
}

const setVersion = (version: string) => ({ ...put(VERSION_KEY, version), id: 1n });

function treeAt(version: string): Uint8Array {
  const store = new TreeStore();
  new RaftCluster(1n, store).applyRequest(setVersion(version), 0n);
  return store.save();
}

/** Writes a data directory as etcd leaves it: a snapshot at index 10, one more entry and a bbolt database. */
async function writeEtcdData({
  tree = treeAt("3.5.0"),
  entry = new Uint8Array(),
  databaseIndex = 11,
}: {
  tree?: Uint8Array;
  entry?: Uint8Array;
  databaseIndex?: number;
} = {}): Promise<void> {
  const mark = { index: 10, term: 2, confState: { ...EMPTY_CONF_STATE, voters: [1n] } };
  const snapshots = await SnapshotFolder.open(memberPath("snap"), silentLogger);
  await snapshots.save({ ...mark, data: tree });
  await writeBbolt(memberPath("snap/db"), (backend) => {
    write(backend, 2, 0);
    backend.setConsistentIndex(databaseIndex, 2);
  });
  const wal = await createWal(
    { directory: memberPath("wal"), logger: silentLogger },
    { nodeId: 1n, clusterId: 1n },
  );
  await wal.mark(mark);
  const entries = [{ type: EntryType.normal, index: 11, term: 2, data: entry }];
  await wal.append([{ entries, hardState: { term: 2, vote: 1n, commit: 11 } }], true);
  await wal.close();
}

test.each([
  ["the snapshot", { tree: treeAt("3.6.0") }],
  ["a v2 entry", { entry: encodeRequest(setVersion("3.6.0")) }],
  [
    "a v3 entry",
    { entry: encodeMessage(InternalRaftRequestSchema, { clusterVersionSet: { ver: "3.7.0" } }) },
  ],
])("rejects data of a newer etcd, with the version in %s", async (_, data) => {
  await writeEtcdData(data);
  expect(await expectStartToFail(["--force-new-cluster", "--cluster-version=3.5"])).toMatch(
    /invalid downgrade.*3\.[67]\.0.*etcdctl downgrade enable/,
  );
});

test("rejects etcd data with an unreadable v2 store", async () => {
  await writeEtcdData({ tree: Buffer.from("{") });
  expect(await expectStartToFail()).toMatch(/snapshot/);
});

test("rejects an etcd database that is older than the snapshot", async () => {
  await writeEtcdData({ databaseIndex: 9 });
  expect(await expectStartToFail()).toMatch(/does not match with snapshot/);
});

test("rejects an etcd database without its log", async () => {
  await writeEtcdData();
  rmSync(memberPath("wal"), { recursive: true });
  expect(await expectStartToFail()).toMatch(/its log is missing/);
});

test("does not import an etcd database if the metrics port is in use", async () => {
  await writeEtcdData();
  const before = computeChecksums();
  const urls = ["listen-peer", "listen-client", "advertise-client"].map(
    (name) => `--${name}-urls=http://127.0.0.1:0`,
  );
  const { stderr } = await quorate([
    "node",
    `--data-dir=${place.dataDir}`,
    ...urls,
    `--listen-metrics-urls=${place.peerUrl}`,
  ]);
  expect(stderr).toContain("cannot listen on --listen-metrics-urls");
  expect(computeChecksums()).toEqual(before);
});

test("a member does not replay an old --wal-dir over a restored snapshot", async () => {
  const oldLog = join(lab.dir, "old");
  const newLog = join(lab.dir, "new");
  const file = join(lab.dir, "saved.db");
  const node = await lab.start(place, newCluster([place]), ["--wal-dir", oldLog]);
  await node.ready;
  await node.stop();
  await exportSnapshot(memberPath("snap"), file);
  rmSync(place.dataDir, { recursive: true });
  const { stdout } = await quorate(["ctl", "snapshot", "restore", file, "--data-dir", place.dataDir]);
  expect(stdout).toContain("restored");
  expect(await expectStartToFail(["--wal-dir", oldLog])).toMatch(
    /both .*member\/wal and .*old \(--wal-dir\) hold a log/,
  );

  renameSync(memberPath("wal"), newLog);
  expect(await expectStartToFail(["--wal-dir", oldLog])).toMatch(
    /restored from a snapshot, but the log in .*old/,
  );

  // Two paths to the same log must not be mistaken for two logs.
  symlinkSync(newLog, memberPath("wal"));
  const restored = await lab.start(place, failIfBootstrapped, ["--wal-dir", newLog]);
  await restored.ready;
  expect(readMembers(restored.v3.node.machine.backend)).toEqual(restored.v2.members);
});
