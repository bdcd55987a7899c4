/**
 * Implements RecoveryDisk. A new cluster's data is staged in `DATA-DIR/recovery`, which is itself a data directory, so
 * that the member's own data stays untouched until the token follows the new cluster.
 */
import { randomBytes } from "node:crypto";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative, resolve, sep } from "node:path";
import type { Backup, BackupStore } from "#agent/backup/backup-store.ts";
import type {
  ClusterFilter,
  KeptReport,
  RecoveryDisk,
  StoredIdentity,
} from "#agent/recovery/standby-ports.ts";
import { REPORT_FILE, reportMemory } from "#agent/token/report-memory.ts";
import { verifyAs } from "#client/signed/verify-state.ts";
import type { NodeConfig } from "#etcd/config/node-config.ts";
import { type DataDirLock, lockDataDir } from "#etcd/data-dir/data-dir-lock.ts";
import { type DataPaths, dataPaths } from "#etcd/data-dir/data-paths.ts";
import { foundCluster } from "#etcd/members/founding.ts";
import { readMetadata } from "#etcd/wal/contents.ts";
import { codeOf, EnvironmentError, hasCode, isExpected, messageOf, RefusedError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { syncPath } from "#lib/files/sync-directory.ts";
import type { Logger } from "#lib/log/logger.ts";
import { restoreMember } from "#node/member/data/restore-member.ts";
import { exportDatabase } from "#node/storage/export-backend.ts";
import { formatId } from "#wire/proto/member-id.ts";
import type { RecoverySource, Report } from "#wire/signed/messages.ts";
import type { TokenKey } from "#wire/signed/token-key.ts";
import { moveDataAside } from "./move-data-aside.ts";
import { readPosition } from "./read-position.ts";

export interface RecoveryFolderOptions {
  readonly config: NodeConfig;
  readonly key: TokenKey;
  /** Resolves to undefined without `--backup-to`. */
  readonly backups: () => Promise<BackupStore | undefined>;
  readonly logger: Logger;
}

/** Empty files in the folder: quorate has stopped the member, and the token follows the staged cluster. */
const [STOPPED, ACCEPTED] = ["stopped", "accepted"];

export class RecoveryFolder implements RecoveryDisk {
  readonly #options: RecoveryFolderOptions;
  readonly #folder: string;
  readonly #own: DataPaths;
  readonly #staged: DataPaths;
  #lock: DataDirLock | undefined;
  #member: (StoredIdentity & { readonly ino: bigint }) | undefined;
  #position: RecoverySource | undefined;

  constructor(options: RecoveryFolderOptions) {
    const dataDir = resolve(options.config.dataDir);
    const wal = resolve(dataPaths(options.config).wal);
    this.#options = options;
    this.#folder = join(dataDir, "recovery");
    this.#own = dataPaths({ dataDir, walDir: wal });
    // A rename cannot cross file systems.
    const isInside = wal.startsWith(this.#own.member + sep);
    const walDir = isInside ? join(this.#folder, relative(dataDir, wal)) : `${wal}.recovery`;
    this.#staged = dataPaths({ dataDir: this.#folder, walDir });
  }

  /** Whether quorate has stopped the member, and no start has followed. */
  get isStopped(): boolean {
    return existsSync(join(this.#folder, STOPPED));
  }

  markStopped(): void {
    onDisk(() => this.#mark(STOPPED));
  }

  member(): StoredIdentity | undefined {
    try {
      // A log that was moved aside keeps its inode, so a new log has another.
      const { ino } = statSync(this.#own.wal, { bigint: true });
      if (ino === this.#member?.ino) return this.#member;
      const { clusterId, nodeId } = readMetadata(this.#own.wal);
      this.#member = { clusterId: formatId(clusterId), memberId: formatId(nodeId), ino };
      this.#position = undefined;
      return this.#member;
    } catch {
      // The member's own start explains a damaged log.
      return undefined;
    }
  }

  report(): KeptReport | undefined {
    return this.#memory(this.#own.member).report;
  }

  keep(report: KeptReport): void {
    this.#memory(this.#own.member).keep(report);
  }

  position(): RecoverySource | undefined {
    const { index, revision } = readPosition(
      this.#own.snapshots,
      this.member()?.memberId ?? "0",
      this.#position,
    );
    this.#position = { index, revision };
    return index === 0 ? undefined : this.#position;
  }

  async findBackup(revision: number, isOurs: ClusterFilter): Promise<RecoverySource | undefined> {
    const { store, backups } = await this.#backupsAfter(revision, isOurs);
    if (store !== undefined && backups.length === 0 && revision < 0)
      throw new RefusedError("backup_missing", "its --backup-to has no backup of this cluster");
    if (store === undefined || backups.length === 0) return undefined;
    onDisk(() => makeDirectory(this.#folder));
    const folder = onDisk(() => mkdtempSync(join(this.#folder, "check-")));
    try {
      const backup = await this.#fetch(store, backups, join(folder, "db"));
      return { revision: backup.revision, index: 0, backupAt: backup.time };
    } finally {
      rmSync(folder, { recursive: true, force: true });
      removeIfEmpty(this.#folder);
    }
  }

  async stage(
    revision: number,
    isOurs: ClusterFilter,
    bumpTo: (latest: number) => number,
  ): ReturnType<RecoveryDisk["stage"]> {
    const { name, advertisePeerUrls: peerUrls } = this.#options.config;
    try {
      this.discard();
      this.#takeLock();
      makeDirectory(this.#folder);
      const copy = join(this.#folder, "source.db");
      const { path, sourceId } = await this.#sourceFile(revision, isOurs, copy);
      const founded = foundCluster(new Map([[name, peerUrls]]), randomBytes(16).toString("hex"));
      const target = { dataDir: this.#folder, walDir: this.#staged.wal };
      const first = await restoreMember({ path, founded, name, ...target, bumpTo, clearsAlarms: true });
      rmSync(copy, { force: true });
      const members = founded.members.map((member) => ({ ...member, id: formatId(member.id) }));
      return { cluster: { clusterId: formatId(founded.id), members }, revision: first, sourceId };
    } catch (error) {
      throw diskError(error);
    }
  }

  propose(content: Omit<Report, "token">): void {
    const { key } = this.#options;
    const report = verifyAs("report", key.token, key.sign(content));
    // The second copy outlasts the rename of the member's folder.
    for (const folder of [this.#staged.member, this.#folder]) {
      this.#memory(folder).keep(report);
      onDisk(() => syncPath(folder));
    }
  }

  proposal(): ReturnType<RecoveryDisk["proposal"]> {
    const { report } = this.#memory(this.#folder);
    return report && { report, isAccepted: existsSync(join(this.#folder, ACCEPTED)) };
  }

  install(): void {
    onDisk(() => {
      this.#mark(ACCEPTED);
      if (existsSync(this.#staged.member)) {
        this.moveAside("`quorate recover` has built a new cluster on this machine");
        move(this.#staged.member, this.#own.member);
      }
      if (existsSync(this.#staged.wal)) move(this.#staged.wal, this.#own.wal);
    });
    this.discard();
    this.#options.logger.info("installed the data of the new cluster", {
      "cluster-id": this.member()?.clusterId,
    });
  }

  discard(): void {
    if (!existsSync(this.#folder)) return;
    try {
      // A second copy of the command must not remove the first one's work.
      this.#takeLock();
      onDisk(() => {
        // A proposal without its data must never be installed.
        rmSync(join(this.#folder, REPORT_FILE), { force: true });
        syncPath(this.#folder);
        for (const path of [this.#staged.wal, this.#folder]) rmSync(path, { recursive: true, force: true });
      });
    } finally {
      this.#unlock();
    }
  }

  moveAside(reason: string): void {
    const { config, logger } = this.#options;
    this.#unlock();
    // Without data, the folder holds only a lock, a registration mark or a report.
    if (existsSync(this.#own.snapshots) || existsSync(this.#own.wal)) moveDataAside(config, reason, logger);
    else onDisk(() => rmSync(this.#own.member, { recursive: true, force: true }));
  }

  async #sourceFile(
    revision: number,
    isOurs: ClusterFilter,
    copy: string,
  ): Promise<{ path: string; sourceId: string }> {
    const { snapshots } = this.#own;
    const member = this.member();
    const own =
      member && isOurs(member.clusterId)
        ? readable(() => readPosition(snapshots, member.memberId))
        : undefined;
    if (member !== undefined && own !== undefined && own.index > 0 && own.revision >= revision) {
      const path = own.isBbolt ? join(snapshots, "db") : (await exportDatabase(snapshots, copy)).path;
      return { path, sourceId: member.clusterId };
    }
    const { store, backups } = await this.#backupsAfter(revision - 1, isOurs);
    if (store === undefined)
      throw new RefusedError("backup_missing", `this machine no longer has revision ${revision}`);
    return { path: copy, sourceId: (await this.#fetch(store, backups, copy)).clusterId };
  }

  async #backupsAfter(
    revision: number,
    isOurs: ClusterFilter,
  ): Promise<{ store: BackupStore | undefined; backups: Backup[] }> {
    const store = await this.#options.backups();
    const all = (await store?.list().catch(this.#concealed("list the backups"))) ?? [];
    return { store, backups: all.filter((each) => each.revision > revision && isOurs(each.clusterId)) };
  }

  #fetch(store: BackupStore, backups: readonly Backup[], file: string): Promise<Backup> {
    return store
      .fetch(backups, file, (error) => this.#options.logger.warn("skipped a backup", { error }))
      .catch(this.#concealed("fetch an intact backup"));
  }

  /** Anybody with the token's URL reads the offers, so they name no bucket or account. */
  #concealed(step: string): (error: unknown) => never {
    return (error) => {
      this.#options.logger.warn(`cannot ${step} for a recovery`, { error });
      throw new EnvironmentError("backup_failed", `cannot ${step}; see its log`);
    };
  }

  #takeLock(): void {
    onDisk(() => makeDirectory(this.#own.member));
    this.#lock ??= lockDataDir(dirname(this.#own.member), this.#own.wal);
  }

  #unlock(): void {
    this.#lock?.release();
    this.#lock = undefined;
  }

  #mark(name: string): void {
    makeDirectory(this.#folder);
    writeFileSync(join(this.#folder, name), "");
    syncPath(this.#folder);
  }

  #memory(folder: string): ReturnType<typeof reportMemory> {
    return reportMemory(this.#options.key.token, folder);
  }
}

function move(from: string, to: string): void {
  renameSync(from, to);
  for (const path of [to, from]) syncPath(dirname(path));
}

function removeIfEmpty(folder: string): void {
  if (existsSync(folder) && readdirSync(folder).length === 0) rmdirSync(folder);
}

/** A member whose database is damaged has offered a backup instead. */
function readable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (hasCode(error, "backend_damaged")) return undefined;
    throw error;
  }
}

function onDisk<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw diskError(error);
  }
}

function diskError(cause: unknown): unknown {
  if (isExpected(cause) || !codeOf(cause)) return cause;
  return new EnvironmentError(
    "data_dir",
    `cannot prepare a recovery in the data directory: ${messageOf(cause)}`,
    { cause },
  );
}
