/** `alarm …`: lists and disarms alarms. Source: etcd `etcdctl/ctlv3/command/alarm_command.go`. */

import { AlarmAction, type AlarmMember, Maintenance, newAlarmRequest } from "#wire/proto/gen/rpc.ts";
import { command } from "../command.ts";
import { refuse } from "../exit.ts";

export const alarmList = command({
  usage: "list",
  async run(session, args) {
    if (args.length > 0) refuse("alarm list command accepts no arguments");
    const { client, show } = await session.connect();
    const request = newAlarmRequest({ action: AlarmAction.get });
    show("alarm", { response: await client.call(Maintenance.Alarm, request, session) });
  },
});

export const alarmDisarm = command({
  usage: "disarm",
  more: "After NOSPACE, run 'compaction' and 'defrag' first, or the alarm is raised again.",
  async run(session, args) {
    if (args.length > 0) refuse("alarm disarm command accepts no arguments");
    const { client, show } = await session.connect();
    const { alarms } = await client.call(
      Maintenance.Alarm,
      newAlarmRequest({ action: AlarmAction.get }),
      session,
    );
    const disarmed: AlarmMember[] = [];
    for (const each of alarms) {
      const request = newAlarmRequest({ ...each, action: AlarmAction.deactivate });
      disarmed.push(...(await client.call(Maintenance.Alarm, request, session)).alarms);
    }
    show("alarm", { response: { header: undefined, alarms: disarmed } });
  },
});
