/** Implements Maintenance with a new connection to this machine's member for each call, because calls are rare. */
import type { ClientMethod } from "#wire/client/grpc-client-stream.ts";
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import type { MemberIdentity } from "#wire/etcd/member-connection.ts";
import * as rpc from "#wire/proto/gen/rpc.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { createOwnConnector } from "../member/own-connector.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import { withClusterErrors } from "../membership/with-cluster-errors.ts";
import { withConnection } from "../with-connection.ts";
import type { Maintenance } from "./maintenance.ts";

const CALL_TIMEOUT_MS = 10_000;
/** For the calls that go through the whole database. */
const REWRITE_TIMEOUT_MS = 3_600_000;

/** Returns a client, but does not connect yet. */
export function openMaintenance(
  settings: AgentSettings,
  identity: MemberIdentity,
  signal: AbortSignal,
): Maintenance {
  const connect = createOwnConnector(settings, identity, signal);
  const call = async <Q, R>(method: ClientMethod<Q, R>, request: Q, timeoutMs: number): Promise<void> => {
    const member = await connect();
    await withConnection(member, signal, () => member.call(method, request, performance.now() + timeoutMs));
  };
  return {
    compact: (revision) =>
      withClusterErrors(
        `cannot compact revision ${revision}`,
        call(rpc.KV.Compact, { revision, physical: true }, REWRITE_TIMEOUT_MS).catch(ignoreCompacted),
      ),
    defragment: () =>
      withClusterErrors(
        "cannot defragment the member",
        call(rpc.Maintenance.Defragment, {}, REWRITE_TIMEOUT_MS),
      ),
    moveLeader: (targetId) =>
      withClusterErrors(
        `cannot make ${formatId(targetId)} the leader`,
        call(rpc.Maintenance.MoveLeader, { targetId }, CALL_TIMEOUT_MS),
      ),
    disarm(memberId) {
      const request = { action: rpc.AlarmAction.deactivate, memberId, alarm: rpc.AlarmType.nospace };
      return withClusterErrors(
        "cannot disarm the alarm",
        call(rpc.Maintenance.Alarm, request, CALL_TIMEOUT_MS),
      );
    },
  };
}

/** Ignores an already compacted revision, because etcd's own compactor or an application may have got there first. */
function ignoreCompacted(error: unknown): void {
  if (!(error instanceof EtcdError && error.is("compacted"))) throw error;
}
