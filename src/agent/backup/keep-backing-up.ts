/** Connects `BackupSchedule` to a real member and destination. The agent only holds the turn, and child processes do the rest. */

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { EnvironmentError, hasCode } from "#lib/errors.ts";
import { EtcdError } from "#wire/etcd/etcd-error.ts";
import { holdLease } from "#wire/etcd/hold-lease.ts";
import type { MemberConnection } from "#wire/etcd/member-connection.ts";
import { toNumericId } from "#wire/proto/member-id.ts";
import { withConnection } from "../abort.ts";
import type { AgentContext, ChainIo } from "../agent-context.ts";
import { getAgentFolder } from "../member/data/data-location.ts";
import { createOwnConnector } from "../member/own-connector.ts";
import type { AgentSettings } from "../member/settings/agent-settings.ts";
import type { BackupInfo } from "../rules/backups/backup-info.ts";
import type { BackupIo, BackupTurn } from "../rules/backups/backup-schedule.ts";
import type { ChainProgress, ChainStart } from "../rules/backups/pieces.ts";
import type { ListedBackup, MemberIds } from "../rules/machine-status.ts";
import { readTokenKey } from "../token/open-token.ts";
import { deriveBackupKeys } from "./backup-format.ts";
import type { BackupStoreAccess } from "./backup-store.ts";
import { PIECES_MEMORY_MIB, runBackupJob } from "./jobs/run-job.ts";
import { explainSnapshotError, readClusterHead } from "./save-snapshot.ts";

/**
 * A member that waits for its turn or for a quorum reuses its listing for this long, because each listing starts a
 * process.
 */
const LISTING_KEPT_MS = 60_000;
/** The schedule looks only at the newest backups. */
const LISTED_MAX = 1000;

/** Returns at once without `--backup-to`. Otherwise it runs until the signal aborts, and rejects with its reason. */
export async function keepBackingUp(
  settings: AgentSettings,
  context: AgentContext,
  identity: MemberIds,
  signal: AbortSignal,
): Promise<void> {
  const io = new MemberBackupIo(settings, context, identity, signal);
  await io.removeSnapshot();
  const { intervalMs, pieceIntervalMs } = settings.backup;
  await context.backups.run(io, { ...identity, intervalMs, pieceIntervalMs }, signal);
}

class MemberBackupIo implements BackupIo, ChainIo {
  readonly #settings: AgentSettings;
  readonly #context: AgentContext;
  readonly #identity: MemberIds;
  readonly #signal: AbortSignal;
  readonly #connect: () => Promise<MemberConnection>;
  readonly #workFolder: string;
  #listing: { readonly backups: readonly ListedBackup[]; readonly untilMs: number } | undefined;

  constructor(settings: AgentSettings, context: AgentContext, identity: MemberIds, signal: AbortSignal) {
    this.#settings = settings;
    this.#context = context;
    this.#identity = identity;
    this.#signal = signal;
    this.#connect = createOwnConnector(settings, identity, signal);
    this.#workFolder = join(getAgentFolder(settings.member.dataDir), "backup");
  }

  async list(): Promise<readonly ListedBackup[]> {
    if (this.#listing !== undefined && performance.now() < this.#listing.untilMs)
      return this.#listing.backups;
    const input = { ...this.#readAccess(), limit: LISTED_MAX, clusterId: this.#identity.clusterId };
    const backups = await runBackupJob("listBackups", input, this.#signal);
    this.#listing = { backups, untilMs: performance.now() + LISTING_KEPT_MS };
    return backups;
  }

  async inTurn<T>(work: (turn: BackupTurn) => Promise<T>, isLate: boolean): Promise<T | undefined> {
    try {
      const generation = this.#context.generation();
      // The generation is unknown until the cluster has a report. A new cluster gets one soon, so throw an error that
      // makes the schedule wait.
      if (generation === undefined)
        throw new EnvironmentError(
          "cluster_unavailable",
          "this member has not yet seen a report of its cluster at the discovery service",
        );
      const member = await this.#connect();
      return await withConnection(member, this.#signal, async () => {
        const release = await takeTurn(member, this.#identity.clusterId);
        if (release === undefined && !isLate) return undefined;
        // The member that had the turn before may have added a backup.
        this.#listing = undefined;
        try {
          return await work({
            position: () => this.#readPosition(member, generation),
            save: (info, onSnapshot) => this.#save(info, onSnapshot),
          });
        } finally {
          await release?.();
        }
      });
    } catch (error) {
      throw explain(error);
    }
  }

  async prune(saved: ListedBackup): Promise<void> {
    const { keep } = this.#settings.backup;
    if (keep === "all") return;
    const facts = await this.#context.backups.readRetentionFacts();
    const input = { ...this.#readAccess(), saved: saved.name, keep, facts };
    await runBackupJob("pruneBackups", input, this.#signal);
  }

  record(
    start: ChainStart,
    onProgress: (progress: ChainProgress) => void,
    signal: AbortSignal,
  ): Promise<never> {
    const input = { ...this.#readAccess(), settings: this.#settings, identity: this.#identity, start };
    return runBackupJob("recordChain", input, signal, { memoryMib: PIECES_MEMORY_MIB, onProgress });
  }

  removeSnapshot(): Promise<void> {
    return rm(this.#workFolder, { recursive: true, force: true });
  }

  async #readPosition(member: MemberConnection, generation: number): ReturnType<BackupTurn["position"]> {
    const { revision, term } = await readClusterHead(member);
    return {
      clusterId: this.#identity.clusterId,
      generation,
      revision,
      lastEntry: { term, index: 0 },
    };
  }

  async #save(info: BackupInfo, onSnapshot: (time: number) => void): Promise<ListedBackup> {
    const { backup } = this.#settings;
    const input = {
      ...this.#readAccess(),
      settings: this.#settings,
      identity: this.#identity,
      info,
      workFolder: this.#workFolder,
    };
    // A backup and a defragmentation must not overlap, because each checks the free space only for its own needs.
    if (this.#context.isDefragmenting)
      throw new EnvironmentError("cluster_unavailable", "this member is being defragmented");
    this.#context.isSavingBackup = true;
    try {
      const saved = await runBackupJob("backUpRunning", input, this.#signal, { onProgress: onSnapshot });
      // The listing from before the backup would make it look as if the backup had been deleted.
      this.#listing &&= { ...this.#listing, backups: [saved, ...this.#listing.backups] };
      this.#context.machine.logger.info("saved a backup", { to: backup.to, name: saved.name });
      return saved;
    } finally {
      this.#context.isSavingBackup = false;
      await this.removeSnapshot();
    }
  }

  /**
   * Returns the location and the keys. It reads the secret each time, because a wrong secret may be corrected while the
   * member runs.
   */
  #readAccess(): BackupStoreAccess {
    const { backup, token } = this.#settings;
    // The previous secret's backups do not count, so a new secret gets its first backup at once.
    return { location: backup.to, keys: { ...deriveBackupKeys(readTokenKey(token)), previous: undefined } };
  }
}

/** Converts a failure to the errors of BackupIo. */
function explain(cause: unknown): unknown {
  if (hasCode(cause, "backup_failed") || hasCode(cause, "other_cluster")) return cause;
  const isTemporary =
    hasCode(cause, "cluster_unavailable") ||
    hasCode(cause, "learner_not_ready") ||
    (cause instanceof EtcdError && cause.outcome !== "rejected" && !cause.is("corrupt"));
  const error = explainSnapshotError(cause);
  return isTemporary
    ? new EnvironmentError("cluster_unavailable", error.problem, { advice: error.advice, cause })
    : error;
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
