/** Runs the agent's jobs for a backup and its pieces against one member, without the rest of the agent. */

import { join } from "node:path";
import type { DescMessage, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { PIECES_MEMORY_MIB, runBackupJob } from "#agent/backup/jobs/run-job.ts";
import { readClusterHead } from "#agent/backup/save-snapshot.ts";
import { readEtcdctlCredentials } from "#agent/member/cluster-access.ts";
import { type AgentSettings, toMemberSettings } from "#agent/member/settings/agent-settings.ts";
import type { ChainProgress } from "#agent/rules/backups/pieces.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { RpcMethod } from "#etcd-api/proto/rpc-method.ts";
import { readMetadata } from "#etcd-core/wal/contents.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import type { Member } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import { WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { KEY } from "#test/unit/agent/backup/jobs/stored-machine.ts";

export type Call = <I extends DescMessage, O extends DescMessage>(
  method: RpcMethod<I, O>,
  request: MessageInitShape<I>,
) => Promise<MessageShape<O>>;

/** Logs in as root, with the password "secret", if the member has users. */
function connect(lab: Lab, { clientUrl }: Member): MemberConnection {
  const tls = openTlsFiles({ caFile: "", certFile: "", keyFile: "" }, false);
  const connection = new MemberConnection(clientUrl, { tls, user: { name: "root", password: "secret" } });
  lab.onClose(() => connection.close());
  return connection;
}

export function openCalls(lab: Lab, member: Member): Call {
  const connection = connect(lab, member);
  return (method, request) => connection.call(method, request, performance.now() + WAIT_TIMEOUT_MS);
}

export interface MemberChain {
  readonly backup: ListedBackup;
  readonly getProgress: () => ChainProgress | undefined;
  readonly awaitRevision: (revision: number) => Promise<unknown>;
  /** Resolves to the job's error. */
  readonly ended: Promise<unknown>;
  readonly stop: () => Promise<unknown>;
}

interface ChainOptions {
  readonly location: string;
  readonly intervalMs: number;
  /** Where the jobs reach the member, for example through a proxy. */
  readonly clientUrl?: string;
}

/** Takes a backup with the secret `KEY`, and starts its chain. */
export async function startChain(lab: Lab, member: Member, options: ChainOptions): Promise<MemberChain> {
  const { location, intervalMs, clientUrl = member.clientUrl } = options;
  const config = buildNodeConfig(`--data-dir=${member.dataDir}`, `--advertise-client-urls=${clientUrl}`);
  const settings = {
    member: toMemberSettings(config),
    credentials: readEtcdctlCredentials({ ETCDCTL_USER: "root:secret", ETCDCTL_INSECURE_TRANSPORT: "true" }),
    nameServers: config.nameServers,
  } as AgentSettings;
  const { clusterId, nodeId } = readMetadata(join(member.dataDir, "member/wal"));
  const identity = { clusterId: formatId(clusterId), memberId: formatId(nodeId) };
  const input = { location, keys: deriveBackupKeys(KEY), settings, identity };
  const running = new AbortController();
  const { signal } = running;
  lab.onClose(() => running.abort());

  const { revision, term } = await readClusterHead(connect(lab, member));
  const info = { ...identity, time: Date.now(), generation: 1, revision, lastEntry: { term, index: 0 } };
  const workFolder = join(lab.dir, "snapshot");
  const backup = await runBackupJob("backUpRunning", { ...input, info, workFolder }, signal);
  let progress: ChainProgress | undefined;
  const start = { ...info, time: backup.time, intervalMs };
  const ended = runBackupJob("recordChain", { ...input, start }, signal, {
    memoryMib: PIECES_MEMORY_MIB,
    onProgress: (next) => (progress = next),
  }).catch((error: unknown) => error);
  return {
    backup,
    ended,
    getProgress: () => progress,
    awaitRevision: (wanted) =>
      eventually(`the pieces reach revision ${wanted}`, () =>
        Promise.resolve((observe(progress)?.revision ?? 0) >= wanted || undefined),
      ),
    stop() {
      running.abort();
      return ended;
    },
  };
}
