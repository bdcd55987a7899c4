/** Connects `runUpkeep` to a real member. */

import { setMaxListeners } from "node:events";
import type { DescMessage, MessageInitShape } from "@bufbuild/protobuf";
import type { ReportFacts } from "#discovery-api/client/signed/next-report.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { toNumericId } from "#etcd-api/proto/member-id.ts";
import type { RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { keepBackingUp } from "../backup/keep-backing-up.ts";
import type { AskAgent, ClusterLocation } from "../machine.ts";
import { openClusterAccess } from "../member/cluster-access.ts";
import { createOwnConnector } from "../member/own-connector.ts";
import { PeerProbe } from "../member/peer-probe.ts";
import { readCluster } from "../member/read-cluster.ts";
import { requestTransfer } from "../member/request-transfer.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import { EtcdCluster } from "../membership/etcd-cluster.ts";
import { withClusterErrors } from "../membership/member-link.ts";
import { updatePeerUrls } from "../membership/update-peer-urls.ts";
import type { MemberIds } from "../rules/machine-status.ts";
import { ADVERTISE_ADVICE, hidesClientUrls } from "../rules/membership/explain-access-failure.ts";
import type { Upkeep } from "../state/agent-context.ts";
import { withConnection } from "../system/abort.ts";
import { runUpkeep, type UpkeepIo } from "./run-upkeep.ts";
import type { Maintenance } from "./space-keeper.ts";

/** Returns the function that the supervisor calls once for each start of the member. */
export function createUpkeep(settings: AgentSettings): Upkeep {
  return (context, signal) => {
    setMaxListeners(0, signal);
    const io: UpkeepIo = {
      readCluster: createClusterReader(settings, signal),
      updatePeerUrls: (location, own) => updatePeerUrls(settings, context, location, own, signal),
      checkHealing: (location) => checkHealing(settings, context.askAgent, location, signal),
      backUp: (identity) => keepBackingUp(settings, context, identity, signal),
      openMaintenance: (identity) => openMaintenance(settings, identity, signal),
      requestTransfer: (identity, targetId) => requestTransfer(settings.member, identity, targetId, signal),
      random: Math.random,
    };
    return runUpkeep(context, io, signal);
  };
}

/**
 * Returns a function that reads the cluster from the local member. It reuses one connection until a call fails or the
 * signal aborts.
 */
function createClusterReader(settings: AgentSettings, signal: AbortSignal): UpkeepIo["readCluster"] {
  let connect: (() => Promise<MemberConnection>) | undefined;
  let connection: MemberConnection | undefined;
  signal.addEventListener("abort", () => connection?.close(), { once: true });
  const read = async (identity: MemberIds): Promise<ReportFacts> => {
    try {
      connect ??= createOwnConnector(settings, identity, signal);
      connection ??= await connect();
      signal.throwIfAborted();
      return await readCluster(connection);
    } catch (error) {
      connection?.close();
      connection = undefined;
      signal.throwIfAborted();
      throw error;
    }
  };
  // The reporters for the current and the previous token read one after the other. They cannot share a result, because
  // each needs one that was read after its token.
  let last: Promise<unknown> = Promise.resolve();
  return (identity) => {
    const view = last.then(() => read(identity));
    last = view.catch(() => undefined);
    return view;
  };
}

/**
 * Checks that a new machine with these settings could replace a member, to reveal wrong settings long before a member
 * dies. It changes nothing.
 * @throws the EnvironmentError or RefusedError that would stop a newcomer.
 */
export async function checkHealing(
  { member, credentials }: AgentSettings,
  askAgent: AskAgent,
  location: ClusterLocation,
  signal: AbortSignal,
): Promise<void> {
  const { advertisePeerUrls: peerUrls, advertiseClientUrls: clientUrls } = member;
  if (hidesClientUrls({ peerUrls, clientUrls }))
    throw new EnvironmentError(
      "wrong_address",
      `other machines cannot reach the client URL ${clientUrls.join(",")}`,
      {
        advice: ADVERTISE_ADVICE,
      },
    );
  const access = openClusterAccess(member, credentials);
  const cluster = new EtcdCluster(location, access, new PeerProbe(access, signal, askAgent));
  await withConnection(cluster, signal, async () => {
    const { traffic } = await cluster.survey();
    await cluster.checkRole();
    if (!traffic.values().some(({ isLeader }) => isLeader))
      throw new EnvironmentError(
        "unavailable",
        "the leader's peer traffic is unknown, so no member can be found dead",
        {
          advice: "run every member under `quorate join`, and open the agent's port between the machines",
        },
      );
  });
}

const CALL_TIMEOUT_MS = 10_000;
/** For the calls that go through the whole database. */
const REWRITE_TIMEOUT_MS = 3_600_000;

/** Implements Maintenance with a new connection to this machine's member for each call, because calls are rare. */
export function openMaintenance(
  settings: AgentSettings,
  identity: MemberIds,
  signal: AbortSignal,
): Maintenance {
  const connect = createOwnConnector(settings, identity, signal);
  const call = async <I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
    timeoutMs: number,
  ): Promise<void> => {
    const member = await connect();
    await withConnection(member, signal, () => member.call(method, request, performance.now() + timeoutMs));
  };
  return {
    compact: (revision) =>
      withClusterErrors(
        `cannot compact revision ${revision}`,
        call(rpc.KV.method.compact, { revision: BigInt(revision), physical: true }, REWRITE_TIMEOUT_MS).catch(
          ignoreCompacted,
        ),
      ),
    defragment: () =>
      withClusterErrors(
        "cannot defragment the member",
        call(rpc.Maintenance.method.defragment, {}, REWRITE_TIMEOUT_MS),
      ),
    moveLeader: (targetId) =>
      withClusterErrors(
        `cannot make ${targetId} the leader`,
        call(rpc.Maintenance.method.moveLeader, { targetID: toNumericId(targetId) }, CALL_TIMEOUT_MS),
      ),
    disarm(memberId) {
      const request = {
        action: rpc.AlarmRequest_AlarmAction.DEACTIVATE,
        memberID: toNumericId(memberId),
        alarm: rpc.AlarmType.NOSPACE,
      };
      return withClusterErrors(
        "cannot disarm the alarm",
        call(rpc.Maintenance.method.alarm, request, CALL_TIMEOUT_MS),
      );
    },
  };
}

/** Ignores an already compacted revision, because etcd's own compactor or an application may have got there first. */
function ignoreCompacted(error: unknown): void {
  if (!(error instanceof EtcdError && error.is("compacted"))) throw error;
}
