/** `alarm …`: lists and disarms alarms. Source: etcd `etcdctl/ctlv3/command/alarm_command.go`. */

import { create } from "@bufbuild/protobuf";
import {
  type AlarmMember,
  AlarmRequest_AlarmAction,
  AlarmResponseSchema,
  Maintenance,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { command } from "../command.ts";
import { rejectArguments } from "../exit.ts";
import { END_OF_ITEM, field, headerFields, idField } from "../printers/fields.ts";
import { responseFormats } from "../printers/formats.ts";

export const LIST_ALARMS = { action: AlarmRequest_AlarmAction.GET };

export const getAlarmName = ({ alarm }: AlarmMember): string =>
  ["NONE", "NOSPACE", "CORRUPT"][alarm] ?? "UNKNOWN";

const ALARMS = responseFormats(Maintenance.method.alarm, {
  simple: ({ alarms }) =>
    alarms.map((each) => `memberID:${each.memberID} alarm:${getAlarmName(each)} \n`).join(""),
  fields: (response) => [
    ...headerFields(response),
    ...response.alarms.flatMap((each) => [
      idField("MemberID", each.memberID),
      field("AlarmType", getAlarmName(each)),
      END_OF_ITEM,
    ]),
  ],
});

export const alarmList = command({
  usage: "list",
  async run(session, args) {
    if (args.length > 0) rejectArguments("alarm list command accepts no arguments");
    await session.callAndPrint(Maintenance.method.alarm, LIST_ALARMS, ALARMS);
  },
});

export const alarmDisarm = command({
  usage: "disarm",
  more: "After NOSPACE, run 'compaction' and 'defrag' first, or the alarm is raised again.",
  async run(session, args) {
    if (args.length > 0) rejectArguments("alarm disarm command accepts no arguments");
    const { alarms } = await session.call(Maintenance.method.alarm, LIST_ALARMS);
    const disarmed: AlarmMember[] = [];
    for (const { memberID, alarm } of alarms) {
      const request = { action: AlarmRequest_AlarmAction.DEACTIVATE, memberID, alarm };
      disarmed.push(...(await session.call(Maintenance.method.alarm, request)).alarms);
    }
    session.print(ALARMS, create(AlarmResponseSchema, { alarms: disarmed }));
  },
});
