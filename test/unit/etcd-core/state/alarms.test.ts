import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { AlarmMemberSchema, AlarmType } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Alarms } from "#etcd-core/state/v3-machine.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";
import { unknownEnum } from "./mvcc/support/requests.ts";

const { NONE: none, NOSPACE: nospace, CORRUPT: corrupt } = AlarmType;
const raised = (memberID: bigint, alarm: AlarmType) => create(AlarmMemberSchema, { memberID, alarm });

test("activating an alarm is idempotent, and deactivating it needs the same member and type", () => {
  const alarms = new Alarms(new MemoryBackend());
  expect(alarms.activate(2n, nospace)).toEqual(raised(2n, nospace));
  expect(alarms.activate(2n, nospace)).toEqual(raised(2n, nospace));
  alarms.activate(1n, nospace);
  alarms.activate(9n, corrupt);
  expect(alarms.get(none).map(({ memberID, alarm }) => [memberID, alarm])).toEqual([
    [1n, nospace],
    [2n, nospace],
    [9n, corrupt],
  ]);
  expect(alarms.get(corrupt)).toEqual([raised(9n, corrupt)]);
  expect(alarms.deactivate(2n, corrupt)).toBeUndefined();
  expect(alarms.deactivate(0n, none)).toBeUndefined();
  expect(alarms.deactivate(2n, nospace)).toEqual(raised(2n, nospace));
  expect(alarms.isActive(nospace)).toBe(true);
  alarms.deactivate(1n, nospace);
  expect(alarms.isActive(nospace)).toBe(false);
});

test("an unknown alarm type is not activated", () => {
  const alarms = new Alarms(new MemoryBackend());
  expect(alarms.activate(1n, none)).toBeUndefined();
  expect(alarms.activate(1n, unknownEnum(7))).toBeUndefined();
  expect(alarms.get(none)).toEqual([]);
});

test("alarms are stored in etcd's format and survive a restart", () => {
  const backend = new MemoryBackend();
  const alarms = new Alarms(backend);
  alarms.activate(0x8e9e_05c5_2164_694dn, nospace);
  alarms.activate(1n, corrupt);
  alarms.deactivate(1n, corrupt);
  expect(
    backend
      .entries("alarm")
      .map(([key, value]) => [Buffer.from(encodeLatin1(key)).toString("hex"), value.length]),
  ).toEqual([["08cdd291 8bd2b8 81 cf8e01 1001".replaceAll(" ", ""), 0]]);
  expect(new Alarms(backend).get(none)).toEqual([raised(0x8e9e_05c5_2164_694dn, nospace)]);
});
