/** `move-leader`: transfers leadership. Source: etcd `etcdctl/ctlv3/command/move_leader_command.go`. */

import { Maintenance } from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { RpcError } from "#etcd-api/proto/rpc-error.ts";
import { goQuote } from "#lib/go/quote.ts";
import { command } from "../command.ts";
import { getSingleArgument, rejectArguments } from "../exit.ts";
import { resolveMemberId } from "../resolve-member.ts";

export const moveLeader = command({
  usage: "move-leader <ID or name>",
  more: "--endpoints must include the current leader.",
  async run(session, args) {
    const id = getSingleArgument(
      args,
      "move-leader command needs 1 argument",
      "'member list' shows the member IDs",
    );
    const to = await resolveMemberId(session, id, (why) => why);
    const client = await session.client();
    let failure: RpcError | undefined;
    for (const endpoint of client.endpoints) {
      const options = { timeoutMs: session.timeoutMs, endpoint };
      // A join URL expands to every member, so skip members that are down and keep looking for the leader.
      const status = await client.call(Maintenance.method.status, {}, options).catch((error: unknown) => {
        if (!(error instanceof RpcError)) throw error;
        failure ??= error;
        return undefined;
      });
      if (status === undefined || status.leader !== status.header?.memberId) continue;
      const simple = (): string =>
        `Leadership transferred from ${formatId(status.leader)} to ${formatId(to)}\n`;
      return session.callAndPrint(Maintenance.method.moveLeader, { targetID: to }, { simple }, options);
    }
    if (failure !== undefined) throw failure;
    const hint = `the leader is not among ${goQuote(client.endpoints.join(","))}; find it with 'endpoint status --cluster'`;
    return rejectArguments(`no leader endpoint given at [${client.endpoints.join(" ")}]`, hint);
  },
});
