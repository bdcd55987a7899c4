/** `alarm …`: lists and disarms alarms. Source: etcd `etcdctl/ctlv3/command/alarm_command.go`. */

import { AlarmAction, type AlarmMember, Maintenance, newAlarmRequest } from "#wire/proto/gen/rpc.ts";
import { command } from "../command.ts";
import { rejectArguments } from "../exit.ts";
import { END_OF_ITEM, field, headerFields, idField } from "../printers/fields.ts";
import { responseFormats } from "../printers/formats.ts";

export const LIST_ALARMS = newAlarmRequest({ action: AlarmAction.get });

export const getAlarmName = ({ alarm }: AlarmMember): string =>
  ["NONE", "NOSPACE", "CORRUPT"][alarm] ?? "UNKNOWN";

const ALARMS = responseFormats(Maintenance.Alarm, {
  simple: ({ alarms }) =>
    alarms.map((each) => `memberID:${each.memberId} alarm:${getAlarmName(each)} \n`).join(""),
  fields: (response) => [
    ...headerFields(response),
    ...response.alarms.flatMap((each) => [
      idField("MemberID", each.memberId),
      field("AlarmType", getAlarmName(each)),
      END_OF_ITEM,
    ]),
  ],
});

export const alarmList = command({
  usage: "list",
  async run(session, args) {
    if (args.length > 0) rejectArguments("alarm list command accepts no arguments");
    await session.callAndPrint(Maintenance.Alarm, LIST_ALARMS, ALARMS);
  },
});

export const alarmDisarm = command({
  usage: "disarm",
  more: "After NOSPACE, run 'compaction' and 'defrag' first, or the alarm is raised again.",
  async run(session, args) {
    if (args.length > 0) rejectArguments("alarm disarm command accepts no arguments");
    const { alarms } = await session.call(Maintenance.Alarm, LIST_ALARMS);
    const disarmed: AlarmMember[] = [];
    for (const each of alarms) {
      const request = newAlarmRequest({ ...each, action: AlarmAction.deactivate });
      disarmed.push(...(await session.call(Maintenance.Alarm, request)).alarms);
    }
    session.print(ALARMS, { header: undefined, alarms: disarmed });
  },
});
