/** Implements `Disk` with a real data directory. The methods are described there. */

import {
  accessSync,
  constants,
  existsSync,
  readdirSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { access, mkdir, mkdtemp, rename, rm, rmdir, writeFile } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import type { Logger } from "pino";
import { BackupError } from "#backup/backup-error.ts";
import { deriveBackupKeys } from "#backup/backup-format.ts";
import type { BackupStoreAccess } from "#backup/backup-store.ts";
import type { TokenKey } from "#discovery-api/signed/token-key.ts";
import { checkDataOwner } from "#etcd-core/data-dir/check-data-owner.ts";
import { removeProxyFolder } from "#etcd-core/data-dir/data-dir.ts";
import { type DataLocation, getAgentFolder, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { explainDiskError, withDiskErrors } from "#etcd-core/data-dir/disk-errors.ts";
import { statData } from "#etcd-core/data-dir/member-files.ts";
import { openNonceMark } from "#etcd-core/data-dir/registration-mark.ts";
import {
  EnvironmentError,
  getErrorCode,
  getErrorMessage,
  hasCode,
  isExpectedError,
  RefusedError,
  toProblem,
} from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { measureDisk } from "#lib/files/measure-disk.ts";
import { syncPath } from "#lib/files/sync-directory.ts";
import { IoTimeout } from "#lib/io-timeout.ts";
import { BlindSpot } from "#lib/log/blind-spot.ts";
import {
  estimateFetchMemoryMib,
  estimateMemoryMib,
  JOB_MEMORY_MIB,
  PIECES_MEMORY_MIB,
  runBackupJob,
  runJob,
} from "../backup/jobs/run-job.ts";
import type { BuildOptions, Disk } from "../machine.ts";
import { findExistingFolder, listAside, locateAside, locateStaged } from "../member/data/data-location.ts";
import { clearData, moveDurably } from "../member/data/move-data-aside.ts";
import { hasUnusedLog, readData, readIdentity } from "../member/data/read-data.ts";
import { readStateFile, writeStateFile } from "../member/data/state-file.ts";
import type { PieceQuery } from "../rules/agent-api.ts";
import type { AgentState } from "../rules/agent-state.ts";
import { type ListedBackup, type StoredData, UNKNOWN_FREE_BYTES } from "../rules/machine-status.ts";
import type { AppliedPieces, BackupOrigin } from "../rules/recovery/recovery-request.ts";
import { raceWithAbort } from "./abort.ts";

export interface MachineDiskOptions extends DataLocation {
  readonly token: string;
  /** Empty without `--backup-to`. */
  readonly backupTo: string;
  /** The member's `--quota-backend-bytes`. A new database above it gets a warning. */
  readonly quotaBytes?: number | undefined;
  /** Called only for backups, because a member starts even with a wrong secret. */
  readonly openKey: () => TokenKey;
  readonly logger: Logger;
}

/** A recovery waits for the listing, and must not wait long for a bucket that is gone. */
const LIST_STALL_MS = 10_000;
/** A disk counts as hung if it takes this long to create and remove a few folders. */
const HUNG_MS = 20_000;
/**
 * Enough for more than a year of hourly backups. A longer listing fails, because truncating it could hide the wanted
 * backup.
 */
const LISTED_MAX = 10_000;

export class MachineDisk implements Disk {
  readonly mark: Disk["mark"];
  /** `discard` removes this folder. */
  readonly workFolder: string;
  readonly #options: MachineDiskOptions;
  readonly #own: DataLocation;
  readonly #staged: DataLocation;
  readonly #fetched: string;
  readonly #blindSpots: Readonly<Record<"data" | "wal", BlindSpot>>;
  /** The last inspection of each data directory, by its path. */
  readonly #inspected = new Map<
    string,
    { readonly fingerprint: string; readonly data: StoredData | undefined }
  >();
  #triedMoves: Promise<void> | undefined;

  constructor(options: MachineDiskOptions) {
    const { dataDir, walDir } = options;
    this.#options = options;
    this.#own = { dataDir: resolve(dataDir), walDir: walDir && resolve(walDir) };
    this.#staged = locateStaged(this.#own);
    this.workFolder = join(getAgentFolder(dataDir), "work");
    this.#fetched = join(this.workFolder, "backup.db");
    this.#blindSpots = { data: new BlindSpot(options.logger), wal: new BlindSpot(options.logger) };
    this.mark = openMark(options);
  }

  readState(): AgentState {
    return readStateFile(this.#own.dataDir);
  }

  writeState(state: AgentState): void {
    writeStateFile(this.#own.dataDir, state);
  }

  async awaitResponse(): Promise<void> {
    const path = join(getAgentFolder(this.#own.dataDir), "write-probe");
    // An error is a response too, and the write that follows reports it.
    await writeFile(path, "probe", { mode: 0o600, flush: true }).catch(() => undefined);
    await rm(path).catch(() => undefined);
  }

  getFreeBytes(): number {
    return measureFreeBytes(this.#own.dataDir, this.#blindSpots.data);
  }

  getFreeWalBytes(): number | undefined {
    // The new log is staged beside the old one, in a folder that a new machine has yet to create.
    const folder = findExistingFolder(dirname(this.#staged.walDir));
    try {
      return statSync(folder).dev === statSync(this.#own.dataDir).dev
        ? undefined
        : measureFreeBytes(folder, this.#blindSpots.wal);
    } catch {
      return undefined;
    }
  }

  readData(): StoredData | undefined {
    try {
      return this.#isUnstartedFounder() ? undefined : readData(this.#own);
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      // If the log says whose data this is, let the member try. It may be able to repair what the agent may only read,
      // and otherwise its own error is the better one.
      const identity = readIdentity(this.#own);
      if (identity === undefined) return describeUnreadable(this.#own, error);
      this.#options.logger.warn({ error }, "cannot check the member's data before its start");
      return identity;
    }
  }

  readIdentity(): ReturnType<Disk["readIdentity"]> {
    return this.#isUnstartedFounder() ? undefined : readIdentity(this.#own);
  }

  inspectData(signal: AbortSignal): Promise<StoredData | undefined> {
    return this.#inspect(this.#own, signal);
  }

  async inspectAside(signal: AbortSignal): Promise<readonly StoredData[]> {
    const found: StoredData[] = [];
    for (const folder of this.#listAside()) {
      const data = await this.#inspect(locateAside(this.#own, folder), signal);
      if (data !== undefined) found.push({ ...data, folder });
    }
    return found;
  }

  prepareToJoin(): void {
    const { dataDir } = this.#own;
    const { member, wal } = getDataPaths(this.#own);
    const probe = join(getAgentFolder(dataDir), "probe");
    withDiskErrors("write to the data directory", () => {
      makeDirectory(dirname(probe));
      writeFileSync(probe, "probe");
      rmSync(probe);
      if (dirname(wal) !== member) makeDirectory(dirname(wal));
      for (const folder of [dataDir, member, dirname(wal)])
        if (existsSync(folder)) accessSync(folder, constants.W_OK);
      if (this.#isUnstartedFounder()) for (const path of listFilesWithSuffix(".wal", wal)) rmSync(path);
    });
    removeProxyFolder(dataDir);
  }

  tryMoves(signal: AbortSignal): Promise<void> {
    // Callers share a try that has not ended, because on a hung disk each one would block another of Node's threads.
    this.#triedMoves ??= new Promise((succeed, reject) => {
      const problem = `the disk of ${this.#own.dataDir} or of its log has not responded for ${HUNG_MS / 1000} s`;
      const advice = "look for disk errors with `dmesg`";
      const timeout = new IoTimeout(HUNG_MS, () =>
        reject(new EnvironmentError("data_dir", problem, { advice })),
      );
      const end = (): void => {
        timeout.clear();
        this.#triedMoves = undefined;
      };
      tryMoves(this.#own).finally(end).then(succeed, reject);
    });
    return raceWithAbort(this.#triedMoves, signal);
  }

  moveAside(reason: string): void {
    withDiskErrors("move the member's data aside", () => clearData(this.#own, reason, this.#options.logger));
  }

  async listBackups(
    origin: BackupOrigin | undefined,
    signal: AbortSignal,
    pieces?: PieceQuery,
  ): Promise<readonly ListedBackup[] | undefined> {
    if ((origin?.location ?? this.#options.backupTo) === "") return undefined;
    const input = { ...this.readAccess(origin), limit: LISTED_MAX + 1, pieces };
    const limits = {
      stallMs: LIST_STALL_MS,
      memoryMib: pieces?.readsPieces ? PIECES_MEMORY_MIB : JOB_MEMORY_MIB,
    };
    const backups = await runBackupJob("listBackups", input, signal, limits);
    if (backups.length <= LISTED_MAX) return backups;
    throw new BackupError("list the backups", `${input.location} has more than ${LISTED_MAX} of them`, {
      advice: "move those that you do not need now to another place",
    });
  }

  async fetchBackup(
    name: string,
    origin: BackupOrigin | undefined,
    signal: AbortSignal,
    reach?: AppliedPieces,
  ): Promise<void> {
    // `build` marks all revisions as compacted, so the history would only take up room.
    const input = { ...this.readAccess(origin), name, file: this.#fetched, reach, keepsHistory: false };
    this.#prepareWork(this.#fetched);
    await runBackupJob("fetchBackup", input, signal, { memoryMib: estimateFetchMemoryMib(reach) });
  }

  async backUpStopped(
    committed: Pick<ListedBackup, "generation" | "revision">,
    signal: AbortSignal,
  ): Promise<string> {
    const input = {
      ...this.readAccess(undefined),
      data: this.#own,
      workFolder: this.workFolder,
      ...committed,
    };
    this.#prepareWork();
    const memoryMib = estimateMemoryMib(statData(this.#own).bytes);
    const name = await runBackupJob("backUpStopped", input, signal, { memoryMib });
    this.#options.logger.info({ to: input.location, name }, "saved a backup");
    return name;
  }

  async build(options: BuildOptions, signal: AbortSignal): Promise<readonly string[]> {
    const data = options.source.type === "data" ? this.#locate(options.source.folder) : undefined;
    const target = this.#staged;
    this.#prepareWork(target.dataDir, target.walDir);
    // Forget the cached inspection: if the build finds damage, the next plan must see it too.
    if (data !== undefined) this.#inspected.delete(data.dataDir);
    const present = this.#own;
    const input = { ...options, source: data ?? this.#fetched, present, target, workFolder: this.workFolder };
    const sourceBytes = data === undefined ? measureFile(this.#fetched) : statData(data).bytes;
    const bytes = sourceBytes + (options.carryover === undefined ? 0 : statData(present).bytes);
    const leftIds = await runJob("buildCluster", input, signal, { memoryMib: estimateMemoryMib(bytes) });
    this.#warnOfQuota();
    return leftIds;
  }

  install(): void {
    withDiskErrors("install the new cluster's data", () => installStaged(this.#own, this.#options.logger));
    this.discard();
  }

  discard(): void {
    const { dataDir, walDir } = this.#staged;
    // A build that was killed may have left an unfinished log.
    removeAll([dataDir, walDir, `${walDir}.tmp`, this.workFolder]);
  }

  /** Returns the location and the keys of the backups. @throws RefusedError backup_missing */
  readAccess(origin: BackupOrigin | undefined): BackupStoreAccess {
    const { backupTo, openKey } = this.#options;
    const location = origin?.location ?? backupTo;
    if (location === "")
      throw new RefusedError("backup_missing", "this machine has no location for backups", {
        advice: "start `quorate join` with --backup-to",
      });
    return { location, keys: origin?.keys ?? deriveBackupKeys(openKey()) };
  }

  /**
   * Whether a founder was stopped after etcd had created its log, but before the first write to it. Such a log names no
   * members, so etcd could never elect a leader from it. It is no data, and the founder has to start afresh.
   */
  #isUnstartedFounder(): boolean {
    return this.mark.read() !== undefined && hasUnusedLog(this.#own);
  }

  async #inspect(location: DataLocation, signal: AbortSignal): Promise<StoredData | undefined> {
    try {
      return await this.#inspectIfChanged(location, signal);
    } catch (error) {
      signal.throwIfAborted();
      // If the job's process has died, or a member is writing, that says nothing about the files.
      if (hasCode(error, "job_failed") || hasCode(error, "data_dir_in_use")) throw error;
      return describeUnreadable(location, error);
    }
  }

  async #inspectIfChanged(location: DataLocation, signal: AbortSignal): Promise<StoredData | undefined> {
    const { fingerprint, bytes } = statData(location);
    // Without files there is nothing heavy to read.
    if (fingerprint === "") return readData(location);
    const known = this.#inspected.get(location.dataDir);
    if (known?.fingerprint === fingerprint) return known.data;
    const data = await runJob("inspectData", location, signal, { memoryMib: estimateMemoryMib(bytes) });
    this.#inspected.set(location.dataDir, { fingerprint, data });
    return data;
  }

  #listAside(): string[] {
    return withDiskErrors("list the data directory", () => listAside(this.#own));
  }

  #locate(folder: string | undefined): DataLocation {
    if (folder === undefined) return this.#own;
    if (this.#listAside().includes(folder)) return locateAside(this.#own, folder);
    throw new RefusedError("not_recovered", `${this.#own.dataDir} has no folder ${JSON.stringify(folder)}`, {
      advice: "run `quorate recover` again to see the data that exists",
    });
  }

  /** Creates the work folder, and removes the `outputs` that an earlier attempt may have left. */
  #prepareWork(...outputs: string[]): void {
    removeAll(outputs);
    withDiskErrors("create a folder for the recovery", () => makeDirectory(this.workFolder));
  }

  #warnOfQuota(): void {
    const { quotaBytes = Number.POSITIVE_INFINITY, logger } = this.#options;
    const path = join(getDataPaths(this.#staged).snapshots, "db");
    const size = measureFile(path);
    if (size < quotaBytes) return;
    logger.warn(
      { "db-bytes": size, "quota-bytes": quotaBytes },
      "the new cluster's database is above its quota, so it will reject writes; raise --quota-backend-bytes",
    );
  }
}

function describeUnreadable(location: DataLocation, error: unknown): StoredData {
  const data = { ...readIdentity(location), members: [], path: location.dataDir, isUnreadable: true };
  try {
    checkDataOwner(location);
    return { ...data, damage: toProblem(error).problem };
  } catch (wrongOwner) {
    return { ...data, damage: getErrorMessage(wrongOwner) };
  }
}

/** The mark is in the member's folder, so that it disappears with the data. */
function openMark(options: MachineDiskOptions): Disk["mark"] {
  const { member } = getDataPaths(options);
  const mark = openNonceMark(member, options.token);
  const remove = (): void => {
    if (!existsSync(member)) return;
    mark.remove();
    syncPath(member);
    // Even an empty folder would keep etcd and the node from starting as a proxy.
    if (readdirSync(member).length === 0) rmdirSync(member);
  };
  return { ...mark, remove: () => withDiskErrors("remove the registration mark", remove) };
}

/** A disk that fails counts as full. One that only has no size must not block recoveries, so it counts as large enough. */
function measureFreeBytes(folder: string, blindSpot: BlindSpot): number {
  try {
    const disk = measureDisk(folder);
    blindSpot.record(
      disk ? undefined : `the file system of ${folder} reports no size, so its free space is not checked`,
    );
    return disk?.freeBytes ?? UNKNOWN_FREE_BYTES;
  } catch (error) {
    blindSpot.record(`cannot measure the free space, so the disk counts as full: ${getErrorMessage(error)}`);
    return 0;
  }
}

function measureFile(path: string): number {
  return withDiskErrors("read the files of a recovery", () => statSync(path).size);
}

function removeAll(paths: readonly string[]): void {
  for (const path of paths)
    withDiskErrors("remove the files of a recovery", () => rmSync(path, { recursive: true, force: true }));
}

/**
 * Moves the staged data into place. It skips the steps that are already done, so calling it again after a crash
 * finishes the job.
 * @throws EnvironmentError, or a system error.
 */
function installStaged(location: DataLocation, logger: Logger): void {
  const own = getDataPaths(location);
  const staged = getDataPaths(locateStaged(location));
  if (existsSync(staged.member)) {
    clearData(location, "a recovery or a restore has built a new cluster on this machine", logger);
    removeProxyFolder(location.dataDir);
    moveDurably(staged.member, own.member);
  }
  if (existsSync(staged.wal)) moveDurably(staged.wal, own.wal);
}

const PROBE = "probe-";
/** `rmdir` fails with these codes only after every other check has passed, or if there is no folder to move. */
const HARMLESS = ["ENOTEMPTY", "EEXIST", "ENOENT", "ENOTDIR"];

/**
 * Finds out whether `moveDataAside` and `installStaged` would work, and whether a new member could create its log. It
 * moves no data, so the member may be running.
 * Every call is asynchronous, so that a hung disk does not block the agent.
 * @param location Has absolute paths.
 * @throws EnvironmentError data_dir
 */
async function tryMoves(location: DataLocation): Promise<void> {
  const { dataDir } = location;
  const { member, snapshots, wal } = getDataPaths(location);
  const isSeparate = !resolve(wal).startsWith(member + sep);
  try {
    await tryStaging(getAgentFolder(dataDir), dataDir);
    if (isSeparate) await rmdir(await mkdtemp(join(findExistingFolder(dirname(wal)), PROBE)));
    // A disk that is mounted inside `member` would move along, and the next boot would mount it over the new data.
    for (const folder of [member, snapshots, wal]) await tryRemoving(folder, folder === wal && isSeparate);
    for (const path of [member, join(member, "lock"), `${wal}.lock`])
      await access(path, constants.W_OK).catch(ignoreHarmless);
  } catch (error) {
    throw explainDiskError("move the member's data", error);
  }
}

/** Moves an empty folder along the way that staged data takes. */
async function tryStaging(from: string, to: string): Promise<void> {
  // The data directory exists already. `makeDirectory` would block the agent on a disk that hangs.
  await mkdir(from, { mode: 0o700 }).catch((error: unknown) => {
    if (getErrorCode(error) !== "EEXIST") throw error;
  });
  const probe = await mkdtemp(join(from, PROBE));
  const moved = join(to, basename(probe));
  try {
    await rename(probe, moved);
  } catch (error) {
    await rmdir(probe);
    throw getErrorCode(error) === "EXDEV" ? createMountError(from, false) : error;
  }
  await rmdir(moved);
}

/**
 * The system makes the same checks for removing a folder as for renaming it, but `rmdir` cannot remove a folder with
 * data. If the folder is empty, the member creates it again.
 */
async function tryRemoving(folder: string, isWalDir: boolean): Promise<void> {
  try {
    await rmdir(folder);
  } catch (error) {
    if (getErrorCode(error) === "EBUSY") throw createMountError(folder, isWalDir);
    ignoreHarmless(error);
  }
}

function ignoreHarmless(error: unknown): void {
  if (!HARMLESS.includes(getErrorCode(error))) throw error;
}

function createMountError(folder: string, isWalDir: boolean): EnvironmentError {
  const inner = join(folder, "wal");
  const advice = isWalDir
    ? `stop \`quorate join\`, move any log files from ${folder} into a new folder ${inner}, and set --wal-dir to that folder`
    : "mount the disk at --data-dir itself; a separate disk for the log needs a --wal-dir that is a folder inside it";
  return new EnvironmentError("data_dir", `${folder} is a mount point, so it cannot be replaced`, { advice });
}
