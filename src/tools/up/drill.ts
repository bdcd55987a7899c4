/**
 * Fills a local cluster from a real cluster's backup, for `quorate up --restore`. The members get a new member list, and
 * a CA that has nothing to do with the real cluster's secret.
 */
import { rmSync } from "node:fs";
import { resolve } from "node:path";
import { deriveBackupKeys } from "#agent/backup/backup-format.ts";
import type { BackupStoreAccess } from "#agent/backup/backup-store.ts";
import { runBackupJob } from "#agent/backup/jobs/run-job.ts";
import { formatAge } from "#agent/recovery/format-plan.ts";
import { assertNotFromCopy } from "#agent/rules/backups/backup-info.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { findBackup } from "#agent/rules/recovery/choose-source.ts";
import { formatTime } from "#agent/rules/recovery/recovery-request.ts";
import { DerivedAuthority } from "#agent/tls/derived-authority.ts";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import { restoreMember } from "#etcd/data-dir/restore-member.ts";
import { foundCluster } from "#etcd/members/founding.ts";
import {
  EnvironmentError,
  getErrorCode,
  getErrorMessage,
  hasCode,
  RefusedError,
  toProblem,
} from "#lib/errors.ts";
import type { Environment } from "#lib/flags/parse.ts";
import { TokenKey } from "#wire/signed/token-key.ts";
import { CertificateAccess } from "./certificate-access.ts";
import type { ClusterFolder } from "./folder.ts";
import { hideSettings } from "./inherited-variables.ts";
import type { LocalClusterOptions } from "./local-cluster.ts";
import { formatPeerUrl, type Plan } from "./plan.ts";

export interface BackupSource {
  /** In milliseconds since 1970. */
  readonly time: number | "latest";
  /** A directory or `s3://BUCKET/PREFIX`. */
  readonly location: string;
  readonly key: TokenKey;
}

/** The limit for the members' start, which reads the whole database. */
const START_TIMEOUT_MS = 3_600_000;
/**
 * Leases get a very long TTL. Nothing renews them in the copy, so their keys would otherwise expire while the user
 * inspects the data.
 */
const LEASE_TTL_SECONDS = 365 * 86_400;

export class Drill extends CertificateAccess {
  readonly #folder: ClusterFolder;
  readonly #time: BackupSource["time"];
  readonly #store: BackupStoreAccess;
  #backup: ListedBackup | undefined;

  constructor(folder: ClusterFolder, { time, location, key }: BackupSource) {
    super(folder);
    this.#folder = folder;
    this.#time = time;
    this.#store = { location, keys: deriveBackupKeys(key) };
  }

  /** The restored backup, or undefined before `restore`. The age is in seconds. */
  get backup(): { readonly time: string; readonly age: number; readonly revision: number } | undefined {
    if (this.#backup === undefined) return undefined;
    const { time, revision } = this.#backup;
    return { time: formatTime(time), age: Math.round((Date.now() - time) / 1000), revision };
  }

  adaptOptions(options: LocalClusterOptions): LocalClusterOptions {
    // Without TLS, every user of this machine could read the decrypted keys through the ports.
    const tlsFlags = ["--", "--peer-"].flatMap((prefix) => [
      `${prefix}cert-file=${resolve(this.#folder.locate("member.pem"))}`,
      `${prefix}key-file=${resolve(this.#folder.locate("member-key.pem"))}`,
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
   * Writes the data and the certificates of all members. It never falls back to an older backup.
   * @throws RefusedError backup_missing, backup_damaged; BackupError; EnvironmentError folder; the signal's reason.
   */
  async restore(plan: Plan, note: (line: string) => void, signal: AbortSignal): Promise<void> {
    const backup = await this.#choose(signal);
    const { time, generation, revision } = backup;
    note(
      `opening the backup of ${formatTime(time)}, which is ${formatAge(Date.now() - time)} old ` +
        `(generation ${generation}, revision ${revision})`,
    );
    const file = resolve(this.#folder.path, "backup.db");
    await this.#fetch(backup, file, signal);
    await this.#writeMembers(plan, file, signal);
    rmSync(file);
    this.#backup = backup;

    const authority = new DerivedAuthority(new TokenKey(), "client CA");
    const member = authority.issue({ commonName: "", hosts: ["127.0.0.1"], usages: ["server", "client"] });
    this.#folder.writeCredential("member.pem", member.cert);
    this.#folder.writeCredential("member-key.pem", member.key);
    this.writeClientFiles(authority, plan);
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

  async #choose(signal: AbortSignal): Promise<ListedBackup> {
    const { location } = this.#store;
    const input = { ...this.#store, limit: Number.POSITIVE_INFINITY };
    const backups = await runBackupJob("listBackups", input, signal);
    const backup = findBackup(backups, this.#time);
    if (backup !== undefined) {
      const isNamed = this.#time !== "latest" && formatTime(this.#time) === formatTime(backup.time);
      if (!isNamed) assertNotFromCopy(backup, backups, "--restore");
      return backup;
    }
    if (backups.length === 0)
      throw new RefusedError("backup_missing", `${location} has no backup of this cluster`, {
        advice: "check the location and the join URL",
      });
    const oldest = backups.reduce((time, each) => Math.min(time, each.time), Number.POSITIVE_INFINITY);
    throw new RefusedError("backup_missing", `${location} has no backup from that time or earlier`, {
      advice: `the oldest one is --restore ${formatTime(oldest)}`,
    });
  }

  async #fetch({ name }: ListedBackup, file: string, signal: AbortSignal): Promise<void> {
    const { location } = this.#store;
    const input = { ...this.#store, name, file };
    try {
      await runBackupJob("fetchBackup", input, signal);
    } catch (cause) {
      if (!hasCode(cause, "backup_damaged")) throw cause;
      throw new RefusedError("backup_damaged", toProblem(cause).problem, {
        advice: `to open an older one, give --restore a time from \`quorate backup list --backup-from ${location}\``,
        cause,
      });
    }
  }

  async #writeMembers(plan: Plan, path: string, signal: AbortSignal): Promise<void> {
    const urls = new Map(plan.members.map((member) => [member.name, [formatPeerUrl(plan, member)]]));
    const founded = foundCluster(urls, this.#folder.path);
    for (const { name } of plan.members) {
      signal.throwIfAborted();
      const dataDir = this.#folder.getDataDir(name);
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
