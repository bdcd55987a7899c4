import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { inspectData } from "#agent/member/data/inspect-data.ts";
import { readData } from "#agent/member/data/read-data.ts";
import { LEFT_KEY } from "#agent/rules/membership/cluster-keys.ts";
import { AlarmRequest_AlarmAction, AlarmType } from "#etcd-api/proto/gen/rpc_pb.ts";
import { createDatabase, OLD_MEMBER, storeMember } from "#test/unit/agent/backup/jobs/stored-machine.ts";
import { buildPut } from "#test/unit/etcd-core/state/mvcc/support/requests.ts";

test("an inspection finds the last uncommitted entry, and the database's revision and departed members", async () => {
  const { location } = await storeMember({
    applied: [{ put: buildPut(LEFT_KEY, "a1") }, { put: buildPut(LEFT_KEY, "a1 nonsense b2") }],
    pending: [{ put: buildPut("a") }],
  });
  expect(inspectData(location)?.contents).toMatchObject({
    lastEntry: { term: 2, index: 4 },
    revision: 3,
    leftIds: ["a1", "b2"],
  });
});

test("an entry counts if it has reached the database before the log", async () => {
  const { location, db } = await storeMember({ applied: [{ put: buildPut("a") }] });
  writeFileSync(db, await createDatabase([{ put: buildPut("a") }, { put: buildPut("b") }]));
  expect(inspectData(location)?.contents?.lastEntry).toEqual({ term: 2, index: 3 });
});

test("a CORRUPT alarm counts as damage only for the member that it names", async () => {
  const findDamage = async (memberId: bigint): Promise<string | undefined> => {
    const alarm = { action: AlarmRequest_AlarmAction.ACTIVATE, memberID: memberId, alarm: AlarmType.CORRUPT };
    return inspectData((await storeMember({ applied: [{ alarm }] })).location)?.damage;
  };
  expect(await findDamage(OLD_MEMBER.id)).toContain("CORRUPT");
  expect(await findDamage(1n)).toBeUndefined();
});

test("an inspection finds a damaged page of keys, and still names the members", async () => {
  const { location, db } = await storeMember({ applied: [{ put: buildPut("needle", "v".repeat(5000)) }] });
  const bytes = readFileSync(db);
  const page = bytes.indexOf("needle") & ~4095;
  writeFileSync(db, bytes.fill(0, page, page + 4096));
  expect(readData(location)).not.toHaveProperty("damage");
  expect(inspectData(location)).toMatchObject({
    damage: expect.stringContaining("page") as string,
    members: [{ name: "default" }],
  });
});
