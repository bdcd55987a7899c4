import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildCluster } from "#agent/jobs/build-cluster.ts";
import { JOIN_LOCK_KEY, JOIN_RECORD_KEY, LEFT_KEY } from "#agent/rules/join-record.ts";
import { latin1Of } from "#lib/bytes/latin1.ts";
import { EntryType } from "#raft/message.ts";
import { compareOf, putOf, putOp, rangeOf, txnOf } from "#test/node/state/mvcc/support/requests.ts";
import { loadSnapshot } from "#test/node/state/support/v3-model.ts";
import { temporaryFolder } from "#test/support/temporary-folder.ts";
import { openV3 } from "#test/support/v3-state.ts";
import type { KeyValue } from "#wire/proto/gen/kv.ts";
import {
  AlarmAction,
  AlarmType,
  CompareTarget,
  decodeRangeResponse,
  encodeRangeResponse,
} from "#wire/proto/gen/rpc.ts";
import { type History, NEW_CLUSTER, storeMember } from "./stored-machine.ts";

async function build(history: History, revision = 2e12) {
  const { location: source } = await storeMember(history);
  const target = { dataDir: temporaryFolder(), walDir: "" };
  const leftIds = await buildCluster({
    source,
    target,
    workFolder: temporaryFolder(),
    cluster: NEW_CLUSTER,
    revision,
  });
  const { kv, alarms } = openV3(loadSnapshot(readFileSync(join(target.dataDir, "member/snap/db"))));
  const { kvs } = decodeRangeResponse(encodeRangeResponse(kv.range(rangeOf("\0", "\0"))));
  const keys = (kvs as KeyValue[]).map(({ key }) => latin1Of(key));
  return { keys, leftIds, revision: kv.revision, alarms: alarms.get(AlarmType.none) };
}

test("uncommitted transactions see the revisions that they would have seen in the old cluster", async () => {
  const isThird = compareOf("b", { target: CompareTarget.mod, modRevision: 3 });
  const built = await build({
    applied: [{ put: putOf("a") }],
    pending: [{ put: putOf("b") }, { txn: txnOf([putOp("c")], [isThird]) }],
  });
  expect(built).toMatchObject({ keys: ["a", "b", "c"], revision: 2e12 });
});

test("a new cluster has no alarm and no unfinished join, but remembers who has left", async () => {
  const built = await build({
    applied: [{ put: putOf(JOIN_LOCK_KEY) }],
    pending: [
      { put: putOf(JOIN_RECORD_KEY) },
      { put: putOf(LEFT_KEY, "a1") },
      { alarm: { action: AlarmAction.activate, memberId: 1n, alarm: AlarmType.nospace } },
      { put: putOf("rejected for lack of space") },
    ],
  });
  expect(built).toMatchObject({ keys: [LEFT_KEY], leftIds: ["a1"], alarms: [] });
});

test("a build fails unless its revision is above that of the log's last write", async () => {
  await expect(build({ pending: [{ put: putOf("a") }] }, 2)).rejects.toThrow("already has revision 2");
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
