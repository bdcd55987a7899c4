/** Connects `MachineBackups` to a real member and destination. The agent only holds the turn, and child processes do the rest. */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import type { BackupStoreAccess } from "#backup/backup-store.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import { holdLease } from "#etcd-api/client/hold-lease.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { toNumericId } from "#etcd-api/proto/member-id.ts";
import { getAgentFolder } from "#etcd-core/data-dir/data-paths.ts";
import { createOwnConnector } from "../member/own-connector.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import type { MemberIds } from "../rules/machine-status.ts";
import type { AgentContext, BackupWorker } from "../state/agent-context.ts";
import { withConnection } from "../system/abort.ts";
import { readTokenKey } from "../token/open-token.ts";
import { PIECES_MEMORY_MIB, runBackupJob } from "./jobs/run-job.ts";
import { readClusterHead } from "./save-snapshot.ts";

/** Returns at once without `--backup-to`. Otherwise it runs until the signal aborts, and rejects with its reason. */
export async function keepBackingUp(
  settings: AgentSettings,
  context: AgentContext,
  identity: MemberIds,
  signal: AbortSignal,
): Promise<void> {
  const connect = createOwnConnector(settings, identity, signal);
  const workFolder = join(getAgentFolder(settings.member.dataDir), "backup");
  const removeSnapshot = (): Promise<void> => rm(workFolder, { recursive: true, force: true });
  const worker: BackupWorker = {
    async withMember(work) {
      const member = await connect();
      return withConnection(member, signal, () =>
        work({
          takeTurn: () => takeTurn(member, identity.clusterId),
          readHead: () => readClusterHead(member),
        }),
      );
    },
    list: (query) => runBackupJob("listBackups", { ...readAccess(settings), ...query }, signal),
    prune: (order) => runBackupJob("pruneBackups", { ...readAccess(settings), ...order }, signal),
    async save(info, onProgress) {
      const input = { ...readAccess(settings), settings, identity, info, workFolder };
      try {
        return await runBackupJob("backUpRunning", input, signal, { onProgress });
      } finally {
        await removeSnapshot();
      }
    },
    record(start, onProgress, { finish, kill }) {
      const input = { ...readAccess(settings), settings, identity, start };
      return runBackupJob("recordChain", input, kill, { memoryMib: PIECES_MEMORY_MIB, onProgress, finish });
    },
  };
  await removeSnapshot();
  await context.backups.run(worker, { ...identity, ...settings.backup }, signal);
}

/**
 * Returns the location and the keys. It reads the secret each time, because a wrong secret may be corrected while the
 * member runs.
 */
function readAccess({ backup, token }: AgentSettings): BackupStoreAccess {
  // The previous secret's backups do not count, so a new secret gets its first backup at once.
  return { location: backup.to, keys: { ...deriveBackupKeys(readTokenKey(token)), previous: undefined } };
}

const CALL_TIMEOUT_MS = 5000;
/** If a member dies while it takes a backup, another member can take over after this time. */
const TURN_TTL_SECONDS = 10;

/**
 * Tries to take the turn, so that one member at a time takes a backup. The turn is a lease with a fixed ID. Unlike a
 * lock, a lease leaves no key in the backup and does not raise the revision. The ID depends on the cluster ID, so the
 * lease inside a backup does not delay a cluster that is restored from it.
 * @returns a function that ends the turn, or undefined if another member holds it.
 */
export async function takeTurn(
  member: MemberConnection,
  clusterId: string,
): Promise<(() => Promise<void>) | undefined> {
  const caller: Parameters<typeof holdLease>[0] = {
    call: (method, request, { timeoutMs }) => member.call(method, request, performance.now() + timeoutMs),
  };
  const grant = holdLease(caller, TURN_TTL_SECONDS, CALL_TIMEOUT_MS, (toNumericId(clusterId) >> 1n) | 1n);
  try {
    const { lost, release } = await grant;
    // Do not revoke a lease that has expired, because another member may have taken the same ID since.
    return () => (lost.aborted ? Promise.resolve() : release());
  } catch (error) {
    if (error instanceof EtcdError && error.is("leaseExists")) return undefined;
    // A full database grants no leases, but urgently needs a backup, so go ahead without the turn.
    if (error instanceof EtcdError && error.is("noSpace")) return () => Promise.resolve();
    throw error;
  }
}
