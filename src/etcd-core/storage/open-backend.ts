/**
 * Finds or creates a member's database at start-up. It may be the member's own, one left by etcd, or one that the
 * leader sent with a snapshot. Steps that a crash interrupted are repeated or completed.
 */
import { existsSync, statSync } from "node:fs";
import { rename, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { nanoid } from "nanoid";
import type { Logger } from "pino";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { toPaddedHex } from "#lib/bytes/padded-hex.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { listFilesWithSuffix } from "#lib/files/list-files-with-suffix.ts";
import { syncDirectory } from "#lib/files/sync-directory.ts";
import { type BboltDatabase } from "../bbolt/database.ts";
import { readBbolt } from "../bbolt/reader.ts";
import { readFileConsistentIndex } from "./consistent-index.ts";
import { findNewestGeneration, promoteToGeneration, removeOlderGenerations } from "./generations.ts";
import { importBbolt } from "./import-bbolt.ts";
import { decodeUint64, FINISHED_COMPACTION, SCHEDULED_COMPACTION } from "./revision-key.ts";
import { SqliteBackend, type SqliteBackendOptions } from "./sqlite/sqlite-backend.ts";
import { wrapSqliteError } from "./sqlite/sqlite-failure.ts";
import { createFile } from "./sqlite/sqlite-file.ts";

export interface OpenBackendOptions extends Omit<SqliteBackendOptions, "generation"> {
  readonly logger: Logger;
}

export interface LogState {
  /** The log is being created, so an existing database belongs to another log. */
  readonly isNew: boolean;
  /** The index of the newest snapshot recorded in the log, or 0. */
  readonly snapshotIndex: number;
}

/** etcd's own database. */
const ETCD_DATABASE = "db";
/**
 * The name of etcd's database after the import. It is renamed so that an etcd started by mistake cannot run on stale
 * data.
 */
const IMPORTED = "db.imported-by-quorate";
/** A marker file next to the folder. It distinguishes a lost database from one that never existed. */
const MARKER_FILE = "v3-database";

/** The path of the bbolt file that came with the snapshot at `index` (etcd `snap/db.go`). */
const getReceivedPath = (folder: string, index: number): string =>
  join(folder, `${toPaddedHex(index)}.snap.db`);
/**
 * The path of a received database once it is in our format and has been checked. It was either converted or sent that
 * way.
 */
const getPreparedPath = (folder: string, index: number): string =>
  join(folder, `${toPaddedHex(index)}.snap.sqlite`);
const newTemporaryPath = (folder: string): string => join(folder, `tmp-${nanoid(8)}.sqlite`);

/**
 * Returns a database that is at least as new as the newest snapshot.
 * @throws EnvironmentError backend_behind, backend_gone, backend_damaged …
 */
export async function openBackend(options: OpenBackendOptions, log: LogState): Promise<SqliteBackend> {
  const { folder } = options;
  try {
    const backend = await findOrCreateDatabase(options, log);
    removeOlderGenerations(folder, findNewestGeneration(folder));
    await removePrepared(folder, log.snapshotIndex);
    await writeMarker(folder);
    return backend;
  } catch (error) {
    throw wrapSqliteError(folder, error);
  }
}

/**
 * Removes prepared databases, except those that arrived in our format with a snapshot after `snapshotIndex`. The log
 * may already have that snapshot's mark, and the next start needs the file if the commit index passes the mark before
 * the database does.
 */
async function removePrepared(folder: string, snapshotIndex: number): Promise<void> {
  for (const path of listFilesWithSuffix(".snap.sqlite", folder)) {
    const index = Number.parseInt(basename(path), 16);
    if (index <= snapshotIndex || existsSync(getReceivedPath(folder, index))) await rm(path, { force: true });
  }
}

async function findOrCreateDatabase(options: OpenBackendOptions, log: LogState): Promise<SqliteBackend> {
  const { folder } = options;
  const { snapshotIndex } = log;
  const own = openOwn(options);
  let opened = own;
  try {
    const path = join(folder, ETCD_DATABASE);
    const isEmpty = statSync(path, { throwIfNoEntry: false })?.size === 0;
    // An etcd that was killed right after its start leaves an empty file.
    if (isEmpty && own === undefined && snapshotIndex === 0) await rm(path);
    // etcd's tools also create an empty file when they look for a database in our folder.
    const hasData = existsSync(path) && (own === undefined || !isEmpty);
    const etcdDatabase = hasData ? await readLocal(path, () => inspectBbolt(path)) : undefined;
    const index = etcdDatabase?.consistentIndex ?? 0;
    const newest = own !== undefined && own.consistentIndex >= index ? own : etcdDatabase;
    if (newest !== undefined) checkAgainstLog(folder, newest, log);

    if (existsSync(path)) opened = await adoptEtcdDatabase(options, own, index);
    if (opened === undefined) return await createDatabase(options, snapshotIndex);
    if (opened.consistentIndex >= snapshotIndex) return opened;
    if (isReceived(folder, snapshotIndex)) {
      // The log has recorded the snapshot, but a crash interrupted the installation of its database.
      const fresh = await installReceived(opened, options, snapshotIndex);
      await opened.close();
      return fresh;
    }
    return await advanceToSnapshot(opened, options, snapshotIndex);
  } catch (error) {
    await opened?.close();
    throw error;
  }
}

interface FoundDatabase {
  readonly path: string;
  readonly consistentIndex: number;
  /** True for an etcd database without v3 data, which may lag behind the snapshot. */
  readonly isUnused?: boolean;
}

/**
 * Checks that the database belongs to the log. This runs before an import, so that etcd can still use a directory that
 * we reject.
 * @throws EnvironmentError log_gone, backend_behind
 */
function checkAgainstLog(
  folder: string,
  { path, consistentIndex, isUnused = false }: FoundDatabase,
  { isNew, snapshotIndex }: LogState,
): void {
  if (isNew && consistentIndex > 0) {
    throw new EnvironmentError(
      "log_gone",
      `${folder} contains a member's v3 database, but its log is missing`,
      {
        advice:
          "if the log is elsewhere, set " +
          "--wal-dir; if it is lost, remove this member from the cluster and add it again with an " +
          "empty data directory",
      },
    );
  }
  if (consistentIndex >= snapshotIndex || isUnused || isReceived(folder, snapshotIndex)) return;
  throw new EnvironmentError(
    "backend_behind",
    `database file (${path} index ${consistentIndex}) does not match with snapshot (index ${snapshotIndex}): data is missing`,
    { advice: "remove this member from the cluster and add it again with an empty data directory" },
  );
}

function openOwn(options: OpenBackendOptions): SqliteBackend | undefined {
  const generation = findNewestGeneration(options.folder);
  return generation === 0 ? undefined : new SqliteBackend({ ...options, generation });
}

/** Handles a `db` file, left by etcd, by a crash after an import, or by an export. */
async function adoptEtcdDatabase(
  options: OpenBackendOptions,
  own: SqliteBackend | undefined,
  index: number,
): Promise<SqliteBackend> {
  const { folder } = options;
  const logger = options.logger.child({ caller: "etcd-core/storage/open-backend" });
  const path = join(folder, ETCD_DATABASE);
  if (own !== undefined && own.consistentIndex >= index) {
    const to = await moveAside(folder);
    logger.warn(
      { path, to, "consistent-index": index, "current-consistent-index": own.consistentIndex },
      "moved etcd's database aside because it has no newer data",
    );
    return own;
  }
  logger.info({ path, "consistent-index": index }, "importing etcd's database");
  const start = performance.now();
  const imported = newTemporaryPath(folder);
  await readLocal(path, () => importBbolt(path, imported));
  const backend = await openNextGeneration(options, own, imported);
  await own?.close();
  const to = await moveAside(folder);
  logger.info(
    { path, to, took: `${Math.round(performance.now() - start)}ms` },
    "imported etcd's database and renamed the original",
  );
  return backend;
}

/** Handles a folder without a database. */
async function createDatabase(options: OpenBackendOptions, snapshotIndex: number): Promise<SqliteBackend> {
  const { folder } = options;
  if (isReceived(folder, snapshotIndex)) {
    await prepareReceived(options, snapshotIndex);
    const backend = await openNextGeneration(options, undefined, getPreparedPath(folder, snapshotIndex));
    await rm(getReceivedPath(folder, snapshotIndex), { force: true });
    return backend;
  }
  if (snapshotIndex > 0 && existsSync(getMarkerPath(folder))) {
    throw new EnvironmentError(
      "backend_gone",
      `the v3 database in ${folder} is missing, and the log begins after the snapshot at index ${snapshotIndex}: put ` +
        "v3-*.sqlite back, or remove this member from the cluster and add it again with an empty " +
        "data directory",
    );
  }
  const temporary = newTemporaryPath(folder);
  createFile(temporary);
  return advanceToSnapshot(await openNextGeneration(options, undefined, temporary), options, snapshotIndex);
}

/**
 * Advances an unused database to the snapshot index. No v3 data can be missing: the snapshot was taken by a member
 * without a v3 database, and such a member stops at the first v3 request.
 */
async function advanceToSnapshot(
  backend: SqliteBackend,
  { logger }: OpenBackendOptions,
  snapshotIndex: number,
): Promise<SqliteBackend> {
  if (backend.consistentIndex >= snapshotIndex) return backend;
  logger
    .child({ caller: "etcd-core/storage/open-backend" })
    .warn(
      { "snapshot-index": snapshotIndex },
      "the snapshot has no v3 data; starting with an empty database",
    );
  backend.setConsistentIndex(snapshotIndex, 0);
  await backend.makeDurable();
  return backend;
}

/**
 * Converts the database received with snapshot `index` to our format, next to the current one. This takes seconds and
 * proves that the database is usable. Idempotent.
 * @throws RefusedError bbolt_damaged, revision_key, database_behind: the sender's fault; EnvironmentError disk_full …
 */
export async function prepareReceived({ folder }: OpenBackendOptions, index: number): Promise<void> {
  const prepared = getPreparedPath(folder, index);
  if (existsSync(prepared)) return;
  const received = getReceivedPath(folder, index);
  const held = inspectBbolt(received).consistentIndex;
  if (held < index) {
    throw new RefusedError(
      "database_behind",
      `the database received with the snapshot at index ${index} is at entry ${held}`,
    );
  }
  const temporary = newTemporaryPath(folder);
  await importBbolt(received, temporary);
  await rename(temporary, prepared);
}

/**
 * Switches to the database received with snapshot `index`, which the log must have recorded. `backend` stays readable
 * until it is closed, but further writes to it are discarded.
 * @throws EnvironmentError
 */
export async function installReceived(
  backend: SqliteBackend,
  options: OpenBackendOptions,
  index: number,
): Promise<SqliteBackend> {
  const { folder } = options;
  const received = getReceivedPath(folder, index);
  await readLocal(received, () => prepareReceived(options, index));
  const fresh = await openNextGeneration(options, backend, getPreparedPath(folder, index));
  await rm(received, { force: true });
  return fresh;
}

const isReceived = (folder: string, index: number): boolean =>
  existsSync(getReceivedPath(folder, index)) || existsSync(getPreparedPath(folder, index));

/** Opens the complete file at `path` as the generation after `own`. */
function openNextGeneration(
  options: OpenBackendOptions,
  own: SqliteBackend | undefined,
  path: string,
): Promise<SqliteBackend> {
  if (own !== undefined) return own.replaceWith(path);
  promoteToGeneration(path, options.folder, 1);
  return Promise.resolve(new SqliteBackend({ ...options, generation: 1 }));
}

/**
 * Runs `work`, and turns a RefusedError into an EnvironmentError. A damaged local file is a problem of this machine,
 * not a bad request.
 */
async function readLocal<T>(path: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    throw new EnvironmentError("backend_damaged", `cannot use the database ${path}: ${error.problem}`, {
      advice: error.advice,
      cause: error,
    });
  }
}

/** @throws RefusedError bbolt_damaged */
export function inspectBbolt(path: string): FoundDatabase {
  return readBbolt(path, (file) => ({
    path,
    consistentIndex: readFileConsistentIndex(file),
    isUnused: isUntouched(file),
  }));
}

/** Renames etcd's database without overwriting an earlier one. */
async function moveAside(folder: string): Promise<string> {
  let to = join(folder, IMPORTED);
  for (let count = 2; existsSync(to); count += 1) to = join(folder, `${IMPORTED}.${count}`);
  await rename(join(folder, ETCD_DATABASE), to);
  await syncDirectory(folder);
  return to;
}

/** Whether the cluster's v3 API has never been used. */
function isUntouched(reader: BboltDatabase): boolean {
  for (const bucket of USED_BUCKETS) for (const _ of reader.items(bucket)) return false;
  if (COMPACTIONS.some((key) => reader.get("meta", encodeLatin1(key)) !== undefined)) return false;
  const authRevision = reader.get("auth", encodeLatin1("authRevision"));
  return authRevision === undefined || decodeUint64(authRevision) <= FIRST_AUTH_REVISION;
}

const USED_BUCKETS = ["key", "lease", "alarm", "authUsers", "authRoles"] as const;
/**
 * These items remain even after all keys were deleted and compacted. Such a database counts as used, because its
 * revisions must not start again from 1.
 */
const COMPACTIONS = [SCHEDULED_COMPACTION, FINISHED_COMPACTION];
const FIRST_AUTH_REVISION = 1;

const getMarkerPath = (folder: string): string => join(dirname(folder), MARKER_FILE);

async function writeMarker(folder: string): Promise<void> {
  const mark = getMarkerPath(folder);
  if (existsSync(mark)) return;
  await writeFile(mark, "", { mode: 0o600 });
  await syncDirectory(dirname(mark));
}
