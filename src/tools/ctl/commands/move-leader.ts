/** `move-leader`: transfers leadership. Source: etcd `etcdctl/ctlv3/command/move_leader_command.go`. */

import { quoted } from "#lib/go/quote.ts";
import { Maintenance } from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { command } from "../command.ts";
import { refuse, singleArgument } from "../exit.ts";
import { parseMemberId } from "../hex-ids.ts";

export const moveLeader = command({
  usage: "move-leader <transferee-member-id>",
  more: "--endpoints must include the current leader.",
  async run(session, args) {
    const id = singleArgument(
      args,
      "move-leader command needs 1 argument",
      "'member list' shows the member IDs",
    );
    const to = parseMemberId(id, (why) => why);
    const client = await session.client();
    for (const endpoint of client.endpoints) {
      const options = { timeoutMs: session.timeoutMs, endpoint };
      const { leader, header } = await client.call(Maintenance.Status, {}, options);
      if (leader !== header?.memberId) continue;
      const simple = (): string => `Leadership transferred from ${formatId(leader)} to ${formatId(to)}\n`;
      return session.callAndPrint(Maintenance.MoveLeader, { targetId: to }, { simple }, options);
    }
    const hint = `the leader is not among ${quoted(client.endpoints.join(","))}; find it with 'endpoint status --cluster'`;
    return refuse(`no leader endpoint given at [${client.endpoints.join(" ")}]`, hint);
  },
});
