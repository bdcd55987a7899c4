/** Runs a real member in this process. */

import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { onTestFinished } from "vitest";
import type { OpenCluster } from "#agent/machine.ts";
import { openClusterAccess } from "#agent/member/cluster-access.ts";
import { readCluster } from "#agent/member/read-cluster.ts";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { JOIN_FLAGS } from "#agent/member/settings/join-flags.ts";
import { readJoinCommand } from "#agent/member/settings/read-join-command.ts";
import { LeaderCluster } from "#agent/membership/remove-members.ts";
import { openMemberNetwork } from "#agent/system/real-machine.ts";
import { openMaintenance } from "#agent/upkeep/create-upkeep.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import * as rpc from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { must } from "#lib/assert.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { createNodeLogger } from "#node/node-log.ts";
import { startMember } from "#node/start.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { getFreePort } from "#test/support/ports.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { KEY } from "./backup/jobs/stored-machine.ts";

const TIMEOUT_MS = 30_000;

export const reserveUrl = async (): Promise<string> => `http://127.0.0.1:${await getFreePort()}`;

/** Starts a member, and returns what its agent would use to reach it. */
export async function startMachine(name: string, peerUrl: string, ...more: readonly string[]) {
  const clientUrl = await reserveUrl();
  const flags = [
    `--name=${name}`,
    `--data-dir=${createTemporaryFolder()}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
  ];
  const config = buildNodeConfig(...flags, ...more, "--unsafe-no-fsync", "--log-level=fatal");
  const running = new AbortController();
  const signal: AbortSignal = running.signal;
  const node = await startMember(config, createNodeLogger(config), signal);
  const discovery = formatJoinUrl("http://service", KEY);
  const etcd = new EtcdCommand({ argv: ["etcd", ...flags], environment: {} }, { discovery });
  const command = readJoinCommand(parseFlags(JOIN_FLAGS, [], {}), etcd, {});
  const { settings } = command;
  const access = openClusterAccess(settings.member, settings.credentials);
  const connection = new MemberConnection(clientUrl, access);
  const call = <I extends DescMessage, O extends DescMessage>(
    method: RpcMethod<I, O>,
    request: MessageInitShape<I>,
  ): Promise<MessageShape<O>> => connection.call(method, request, performance.now() + TIMEOUT_MS);
  const { header } = await call(rpc.Maintenance.method.status, {});
  const { clusterId, memberId } = must(header, () => "the status has no header");
  const identity = { clusterId: formatId(clusterId), memberId: formatId(memberId) };
  const network = openMemberNetwork(settings, () => Promise.resolve(undefined), signal);
  return {
    ...identity,
    peerUrl,
    command,
    settings,
    signal,
    connection,
    call,
    network,
    maintenance: openMaintenance(settings, identity, signal),
    async put(key: string): Promise<number> {
      const request = { key: Buffer.from(key), value: Buffer.alloc(20_000) };
      return toNumber((await call(rpc.KV.method.put, request)).header?.revision ?? 0n);
    },
    openCluster(id = identity.clusterId): OpenCluster {
      const cluster = network.openCluster({ id, peerUrls: [peerUrl] });
      onTestFinished(() => cluster.close());
      return cluster;
    },
    async openLeaderCluster(): Promise<LeaderCluster> {
      const cluster = new LeaderCluster(await readCluster(connection), access);
      onTestFinished(() => cluster.close());
      await cluster.surveyLeader();
      return cluster;
    },
    async stop(): Promise<void> {
      running.abort();
      connection.close();
      if ("stop" in node) await node.stop();
    },
  };
}
