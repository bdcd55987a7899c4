/** The flags for a member's storage and background tasks, whose effects a client does not see at once. */
import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { CompactionRequestSchema, PutRequestSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { SnapshotFolder } from "#etcd-core/snap/snapshot-folder.ts";
import { SqliteBackend } from "#etcd-core/storage/sqlite/sqlite-backend.ts";
import { FileWal } from "#etcd-core/wal/file-wal.ts";
import type { RunningNode } from "#node/member/start.ts";
import { failIfBootstrapped, joinCluster, Lab, LONG_ELECTION_TIMEOUT, newCluster, write } from "./running.ts";

const NO_FSYNC = "--unsafe-no-fsync";

let lab: Lab;
beforeEach(() => {
  lab = new Lab();
});
afterEach(async () => {
  await lab.end();
  vi.useRealTimers();
});

async function start(...flags: string[]) {
  const slot = await lab.reserveSlot("a");
  const node = await lab.start(slot, newCluster([slot]), [NO_FSYNC, ...flags]);
  await node.ready;
  return { node, restart: (flag: string) => lab.start(slot, failIfBootstrapped, [NO_FSYNC, flag]) };
}

const put = ({ v3 }: RunningNode) =>
  v3.node.propose("put", create(PutRequestSchema, { key: Buffer.from("k") }));

/** Adds a member whose revision 2 differs from the leader's. It is a learner, so that the leader never changes. */
async function addCorruptLearner(leader: RunningNode) {
  const slot = await lab.reserveSlot("b");
  await put(leader);
  await leader.v3.cluster.addMember([slot.peerUrl], true);
  const learner = await lab.start(slot, joinCluster(leader), [NO_FSYNC]);
  await learner.ready;
  learner.v3.node.machine.backend.putRevision(2, 9, false, new Uint8Array([10, 1, 120]));
  return { slot, learner };
}

test("a member keeps as many revisions, WAL files and snapshots as its flags say", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const purgeWal = vi.spyOn(FileWal.prototype, "purge");
  const purgeSnapshots = vi.spyOn(SnapshotFolder.prototype, "purge");
  const { node } = await start(
    "--max-wals=7",
    "--max-snapshots=3",
    "--auto-compaction-mode=revision",
    "--auto-compaction-retention=2",
  );
  const { kv } = node.v3.node.machine;
  while (kv.revision < 6) await put(node);
  vi.advanceTimersByTime(300_000);
  // This write follows the compaction in the log.
  await put(node);
  expect(kv.compactRevision).toBe(4);
  expect(purgeWal).toHaveBeenCalledWith(7);
  expect(purgeSnapshots).toHaveBeenCalledWith(3);
});

// The election timeout also decides how long a member waits for the hash of a peer, which must start a thread for it.
test("diverged data raises an alarm with --corrupt-check-time", async () => {
  const { node } = await start("--corrupt-check-time=50ms", LONG_ELECTION_TIMEOUT);
  await addCorruptLearner(node);
  await expect.poll(() => node.v2.alarms).toEqual(["CORRUPT"]);
});

// This leader has no periodic check, whose threads would compete with the restart on a busy machine.
test("diverged data prevents a start with InitialCorruptCheck", async () => {
  const { node } = await start();
  const { slot, learner } = await addCorruptLearner(node);
  await learner.stop();
  await expect(
    lab.start(slot, failIfBootstrapped, ["--feature-gates=InitialCorruptCheck=true", LONG_ELECTION_TIMEOUT]),
  ).rejects.toThrow("found data inconsistency with peers");
});

test("diverged data raises an alarm after a compaction with CompactHashCheck", async () => {
  const { node } = await start("--feature-gates=CompactHashCheck=true", "--compact-hash-check-time=50ms");
  await addCorruptLearner(node);
  await put(node);
  await node.v3.node.propose("compaction", create(CompactionRequestSchema, { revision: 3n, physical: true }));
  await expect.poll(() => node.v2.alarms).toEqual(["CORRUPT"]);
});

test("--v2-deprecation=write-only rejects a snapshot with v2 keys, and write-only-skip-check accepts it", async () => {
  const { node, restart } = await start("--snapshot-count=5");
  for (let count = 0; count < 12; count++) await write(node, "key", "value");
  await node.stop();
  await expect(restart("--v2-deprecation=write-only")).rejects.toThrow("disallowed custom content");
  await (await restart("--v2-deprecation=write-only-skip-check")).ready;
});

test("a member defragments at its start only if that frees --bootstrap-defrag-threshold-megabytes", async () => {
  vi.spyOn(SqliteBackend.prototype, "size", "get").mockReturnValue(3 * 2 ** 20);
  vi.spyOn(SqliteBackend.prototype, "sizeInUse", "get").mockReturnValue(2 ** 20);
  const defragment = vi.spyOn(SqliteBackend.prototype, "defragment").mockResolvedValue();
  const { node, restart } = await start("--bootstrap-defrag-threshold-megabytes=3");
  await node.stop();
  expect(defragment).not.toHaveBeenCalled();
  await restart("--bootstrap-defrag-threshold-megabytes=2");
  expect(defragment).toHaveBeenCalledOnce();
});
