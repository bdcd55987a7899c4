/**
 * Fills a local cluster from a real cluster's backup, for `quorate up --restore`. The members get a new member list, and
 * a CA that has nothing to do with the real cluster's secret.
 */

import { rmSync } from "node:fs";
import { resolve } from "node:path";
import { estimateFetchMemoryMib, PIECES_MEMORY_MIB, runBackupJob } from "#agent/backup/jobs/run-job.ts";
import { getReach } from "#agent/rules/backups/pieces.ts";
import {
  checkShortfall,
  chooseListed,
  describeChange,
  describeReach,
  getAppliedPieces,
  getReachTime,
} from "#agent/rules/backups/restore-target.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import type { RestoreTarget } from "#agent/rules/recovery/recovery-request.ts";
import { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { adviseOnLocation } from "#backup/backup-flags.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import type { BackupStoreAccess } from "#backup/backup-store.ts";
import { resolveJoinUrl } from "#cli/support/open-signed-token.ts";
import { findPreviousJoinUrl, type JoinUrlFlags } from "#discovery-api/client/signed/find-join-url.ts";
import { readJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { TokenKey } from "#discovery-api/signed/token-key.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { restoreMember } from "#etcd-core/data-dir/restore-member.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import {
  EnvironmentError,
  getErrorCode,
  getErrorMessage,
  hasCode,
  RefusedError,
  toProblem,
  UsageError,
} from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { formatRoughDuration } from "#lib/time/rough-duration.ts";
import type { ClusterFolder } from "#local-cluster/folder.ts";
import { hideSettings } from "#local-cluster/inherited-variables.ts";
import type { LocalClusterOptions } from "#local-cluster/local-cluster.ts";
import { formatPeerUrl, type Plan } from "#local-cluster/plan.ts";
import { parseTarget } from "../support/parse-target.ts";
import { CertificateAccess } from "./certificate-access.ts";

interface BackupSource {
  readonly target: RestoreTarget;
  /** A directory, `s3://BUCKET/PREFIX` or `rclone:REMOTE:PATH`. */
  readonly location: string;
  readonly key: TokenKey;
}

/** Reads the flags that select a backup. @throws UsageError, and the errors of `readJoinUrl`. */
export function readBackupSource(
  values: JoinUrlFlags & { readonly restore: string; readonly revision: number; readonly backupFrom: string },
): BackupSource {
  const target = parseTarget("--restore", values.restore, values.revision);
  if (values.backupFrom === "")
    throw new UsageError("--restore needs --backup-from", {
      advice:
        "set it to the directory, s3://BUCKET/PREFIX or rclone:REMOTE:PATH in which the cluster keeps its backups",
    });
  const joinUrl = resolveJoinUrl(values);
  const { key, url } = readJoinUrl(joinUrl, findPreviousJoinUrl(process.env, joinUrl));
  if (key === undefined)
    throw new UsageError(`${url} is an open token`, { advice: "backups need a join URL" });
  return { target, location: values.backupFrom, key };
}

/** The limit for the members' start, which reads the whole database. */
const START_TIMEOUT_MS = 3_600_000;
/**
 * Leases get a very long TTL. Nothing renews them in the copy, so their keys would otherwise expire while the user
 * inspects the data.
 */
const LEASE_TTL_SECONDS = 365 * 86_400;

export class Drill extends CertificateAccess {
  readonly #target: RestoreTarget;
  readonly #store: BackupStoreAccess;
  #backup: ListedBackup | undefined;

  constructor(folder: ClusterFolder, { target, location, key }: BackupSource) {
    super(folder);
    this.#target = target;
    this.#store = { location, keys: deriveBackupKeys(key) };
  }

  /** The restored state, or undefined before `restore`. The age is in seconds. */
  get backup(): { readonly time: string; readonly age: number; readonly revision: number } | undefined {
    if (this.#backup === undefined) return undefined;
    const { time, revision } = getReach(this.#backup);
    return {
      time: formatTime(getReachTime(this.#backup)),
      age: Math.round((Date.now() - time) / 1000),
      revision,
    };
  }

  adaptOptions(options: LocalClusterOptions): LocalClusterOptions {
    // Without TLS, every user of this machine could read the decrypted keys through the ports.
    const tlsFlags = ["--", "--peer-"].flatMap((prefix) => [
      `${prefix}cert-file=${resolve(this.folder.locate("member.pem"))}`,
      `${prefix}key-file=${resolve(this.folder.locate("member-key.pem"))}`,
      `${prefix}trusted-ca-file=${this.files.caFile}`,
      `${prefix}client-cert-auth`,
    ]);
    const { probeMember, probeRead } = this;
    return {
      ...options,
      isRestored: true,
      size: options.given.has("size") ? options.size : 1,
      extra: 0,
      // A backup does not say how large the real cluster's quota is, so the copy has none.
      flags: [...tlsFlags, "--quota-backend-bytes=-1", ...options.flags],
      access: { openToken: () => Promise.resolve(""), probeMember, probeRead },
      timeoutMs: START_TIMEOUT_MS,
    };
  }

  /**
   * Writes the data and the certificates of all members. It never falls back to an older state.
   * @throws RefusedError backup_missing, backup_damaged; BackupError; EnvironmentError folder; the signal's reason.
   */
  async restore(plan: Plan, note: (line: string) => void, signal: AbortSignal): Promise<void> {
    const backup = await this.#choose(note, signal);
    const age = formatRoughDuration(Date.now() - getReach(backup).time);
    note(
      `opening the backup of ${formatTime(backup.time)}${describeChange(backup)}: ${describeReach(backup)}, which is ${age} old`,
    );
    const file = resolve(this.folder.path, "backup.db");
    await this.#fetch(backup, file, signal);
    await this.#writeMembers(plan, file, signal);
    rmSync(file);
    this.#backup = backup;

    const authority = new DerivedAuthority(new TokenKey(), "client CA");
    const member = await authority.issue({
      commonName: "",
      hosts: ["127.0.0.1"],
      usages: ["server", "client"],
    });
    this.folder.writeCredential("member.pem", member.cert);
    this.folder.writeCredential("member-key.pem", member.key);
    await this.writeClientFiles(authority, plan);
  }

  override getVariables(plan: Plan): Environment {
    const { backup } = this;
    return {
      ...hideSettings(process.env),
      ...super.getVariables(plan),
      // With the prefix `QUORATE_`, quorate's commands would warn about unknown variables.
      ...(backup && {
        QUORATEUP_BACKUP_TIME: backup.time,
        QUORATEUP_BACKUP_AGE: String(backup.age),
        QUORATEUP_BACKUP_REVISION: String(backup.revision),
      }),
    };
  }

  async #choose(note: (line: string) => void, signal: AbortSignal): Promise<ListedBackup> {
    const { location } = this.#store;
    const target = this.#target;
    const input = { ...this.#store, pieces: { target, readsPieces: true } };
    const backups = await runBackupJob("listBackups", input, signal, { memoryMib: PIECES_MEMORY_MIB });
    if (backups.length === 0)
      throw new RefusedError("backup_missing", `${location} has no backup of this cluster`, {
        advice: adviseOnLocation(location, "check the location and the join URL"),
      });
    const backup = chooseListed(backups, target, location, "--restore");
    const shortfall = checkShortfall(backup, backups, target, "--restore");
    if (shortfall !== undefined) note(`warning: ${shortfall}`);
    return backup;
  }

  async #fetch(backup: ListedBackup, file: string, signal: AbortSignal): Promise<void> {
    const { location } = this.#store;
    const reach = getAppliedPieces(backup);
    const input = { ...this.#store, name: backup.name, file, reach };
    try {
      await runBackupJob("fetchBackup", input, signal, { memoryMib: estimateFetchMemoryMib(reach) });
    } catch (cause) {
      if (!hasCode(cause, "backup_damaged")) throw cause;
      throw new RefusedError("backup_damaged", toProblem(cause).problem, {
        advice: `to open an older one, give --restore a time from \`quorate backup list --backup-from ${quoteForShell(location)}\``,
        cause,
      });
    }
  }

  async #writeMembers(plan: Plan, path: string, signal: AbortSignal): Promise<void> {
    const urls = new Map(plan.members.map((member) => [member.name, [formatPeerUrl(plan, member)]]));
    const founded = foundCluster(urls, this.folder.path);
    for (const { name } of plan.members) {
      signal.throwIfAborted();
      const dataDir = this.folder.getDataDir(name);
      try {
        await restoreMember({
          path,
          founded,
          name,
          dataDir,
          walDir: getDataPaths({ dataDir, walDir: "" }).wal,
          // Do not bump the revision: no client has seen this cluster's revisions, and this way the history stays
          // readable.
          bumpTo: undefined,
          clearsAlarms: true,
          leaseTtlSeconds: LEASE_TTL_SECONDS,
        });
      } catch (cause) {
        if (getErrorCode(cause) !== "ENOSPC") throw cause;
        throw new EnvironmentError("folder", `cannot write to ${dataDir}: ${getErrorMessage(cause)}`, {
          advice: "set TMPDIR to a directory with more room",
          cause,
        });
      }
    }
  }
}
