import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildCluster } from "#agent/backup/jobs/replay-jobs.ts";
import { readUsersAndLeases } from "#agent/backup/jobs/users-and-leases.ts";
import { JOIN_LOCK_KEY, LEFT_KEY } from "#agent/rules/membership/cluster-keys.ts";
import { JOIN_RECORD_KEY } from "#discovery-api/health/join-record.ts";
import { decodeMessage } from "#etcd-api/proto/codec.ts";
import { Permission_Type } from "#etcd-api/proto/gen/auth_pb.ts";
import { KeyValueSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { AlarmRequest_AlarmAction, AlarmType, Compare_CompareTarget } from "#etcd-api/proto/gen/rpc_pb.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { utf8Encode } from "#lib/bytes/utf8.ts";
import { EntryType } from "#raft/message.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { openV3 } from "#test/support/v3-state.ts";
import {
  buildCompare,
  buildPut,
  buildRange,
  buildTxn,
  putOp,
  txnOp,
} from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { loadSnapshot } from "#test/unit/etcd-core/state/support/v3-model.ts";
import { createDatabase, type History, NEW_CLUSTER, storeMember } from "./stored-machine.ts";

async function build(history: History, revision = 2e12) {
  const { location: source } = await storeMember(history);
  const target = { dataDir: createTemporaryFolder(), walDir: "" };
  const leftIds = await buildCluster({
    source,
    target,
    workFolder: createTemporaryFolder(),
    cluster: NEW_CLUSTER,
    revision,
  });
  const { kv, alarms } = openV3(loadSnapshot(readFileSync(join(target.dataDir, "member/snap/db"))));
  const { kvs } = kv.range(buildRange("\0", "\0"));
  const keys = kvs.map((stored) => decodeLatin1(decodeMessage(KeyValueSchema, stored).key));
  return { keys, leftIds, revision: kv.revision, alarms: alarms.get(AlarmType.NONE) };
}

test("uncommitted transactions see the revisions that they would have seen in the old cluster", async () => {
  const isThird = buildCompare("b", {
    target: Compare_CompareTarget.MOD,
    targetUnion: { case: "modRevision", value: 3n },
  });
  const built = await build({
    applied: [{ put: buildPut("a") }],
    pending: [{ put: buildPut("b") }, { txn: buildTxn([putOp("c")], [isThird]) }],
  });
  expect(built).toMatchObject({ keys: ["a", "b", "c"], revision: 2e12 });
});

test("a new cluster has no alarm and no unfinished join, but remembers who has left", async () => {
  const built = await build({
    applied: [{ put: buildPut(JOIN_LOCK_KEY) }],
    pending: [
      { put: buildPut(JOIN_RECORD_KEY) },
      { put: buildPut(LEFT_KEY, "a1") },
      { alarm: { action: AlarmRequest_AlarmAction.ACTIVATE, memberID: 1n, alarm: AlarmType.NOSPACE } },
      { put: buildPut("rejected for lack of space") },
    ],
  });
  expect(built).toMatchObject({ keys: [LEFT_KEY], leftIds: ["a1"], alarms: [] });
});

test("a build applies no transaction with a part that its user may not perform", async () => {
  const perm = { permType: Permission_Type.WRITE, key: utf8Encode("a"), rangeEnd: utf8Encode("b") };
  const header = { ID: 1n, username: "app", authRevision: 100n };
  const nest = (key: string) => buildTxn([txnOp(buildTxn([putOp(key)]))]);
  const { keys } = await build({
    applied: [
      ...["root", "app"].map((name) => ({ authUserAdd: { name } })),
      { authUserGrantRole: { user: "root", role: "root" } },
      { authRoleAdd: { name: "writer" } },
      { authRoleGrantPermission: { name: "writer", perm } },
      { authUserGrantRole: { user: "app", role: "writer" } },
      { authEnable: {} },
    ],
    pending: [
      { header, txn: nest("allowed") },
      { header, txn: nest("forbidden") },
      { header, txn: buildTxn([putOp("also reads", "", { prevKv: true })]) },
    ],
  });
  expect(keys).toEqual(["allowed"]);
});

test("a build fails unless its revision is above that of the log's last write", async () => {
  await expect(build({ pending: [{ put: buildPut("a") }] }, 2)).rejects.toThrow("already has revision 2");
});

test.for([
  ["an unknown request", Uint8Array.of(0x7a, 0)],
  ["a malformed entry", Uint8Array.of(0xff)],
] as const)("%s in the log fails the build with advice", async ([, data]) => {
  await expect(build({ pending: [{ type: EntryType.normal, data }] })).rejects.toMatchObject({
    code: "unknown_entry",
    advice: expect.stringContaining("--from") as string,
  });
});

const addUser = (name: string) => ({ authUserAdd: { name } });
const ROOT = [addUser("root"), { authUserGrantRole: { user: "root", role: "root" } }];
const ENABLE = { authEnable: {} };

test.for([
  ["present", true, true, "now"],
  ["present", true, false, "now"],
  ["present", false, true, "then"],
  ["fallback", true, true, "then"],
  ["fallback", true, false, "now"],
  ["backup", true, false, "then"],
] as const)(
  "a restore with %s users, enabled now: %s, and in the backup: %s, has those of %s",
  async ([users, now, inBackup, kept]) => {
    const source = join(createTemporaryFolder(), "backup.db");
    writeFileSync(source, await createDatabase([...ROOT, addUser("then"), ...(inBackup ? [ENABLE] : [])]));
    // The present users are only in the log.
    const { location: present } = await storeMember({
      pending: [...ROOT, addUser("now"), ...(now ? [ENABLE] : [])],
    });
    const target = { dataDir: createTemporaryFolder(), walDir: "" };
    const carryover = { users, checksLeases: false };
    const workFolder = createTemporaryFolder();
    await buildCluster({
      source,
      present,
      carryover,
      target,
      workFolder,
      cluster: NEW_CLUSTER,
      revision: 2e12,
    });
    const built = readUsersAndLeases(join(target.dataDir, "member/snap/db"));
    expect(built.userBuckets.authUsers.map(({ key }) => decodeLatin1(key))).toEqual(
      [kept, "root"].toSorted(),
    );
    expect(built.hasUsers).toBe(kept === "now" || inBackup);
  },
);
