/**
 * Finds the database of a member that starts, or makes it: its own, one that an etcd has left, one that the leader has
 * sent with a snapshot. Whatever was cut off by a crash is done again, or done to its end.
 */
import { existsSync, statSync } from "node:fs";
import { rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { nanoid } from "nanoid";
import { EnvironmentError, RefusedError } from "../../../lib/errors.ts";
import { filesEnding } from "../../../lib/files-ending.ts";
import { bytesOfLatin1 } from "../../../lib/latin1.ts";
import type { Logger } from "../../../lib/logger.ts";
import { syncDirectory } from "../../../lib/sync-directory.ts";
import { BboltReader } from "../bbolt/reader.ts";
import { CONSISTENT_INDEX, consistentIndexIn } from "./consistent-index.ts";
import { newestGeneration, promote, removeOlder } from "./generations.ts";
import { importBbolt } from "./import-bbolt.ts";
import { uint64Of } from "./revision-key.ts";
import { SqliteBackend } from "./sqlite-backend.ts";
import { sqliteFailure } from "./sqlite-failure.ts";
import { createFile } from "./sqlite-file.ts";

export interface OpenBackendOptions {
  /** `member/snap`, which is there. What begins with `tmp` in it is left over where nobody uses the folder. */
  readonly folder: string;
  readonly logger: Logger;
  /** `--unsafe-no-fsync` */
  readonly unsafeNoFsync?: boolean;
  /** A transaction is in the file. @param seconds That it took. */
  readonly onCommit?: (seconds: number) => void;
}

export interface LogState {
  /** The log begins now: what there is of a database is of another. */
  readonly isNew: boolean;
  /** Of the newest snapshot that the log vouches for; 0: there is none. */
  readonly snapshotIndex: number;
}

/** etcd's own database. */
const ETCD_DATABASE = "db";
/** What it is called when its data is ours: an etcd that is started by mistake does not go on from old data. */
const IMPORTED = "db.imported-by-quorate";
/** Beside the folder, from the first start on: a database that is gone is told from one that never was. */
const MARK = "v3-database";

const hex = (index: number): string => index.toString(16).padStart(16, "0");
/** The database that came with the snapshot of an index (etcd `snap/db.go`). */
const receivedPath = (folder: string, index: number): string => join(folder, `${hex(index)}.snap.db`);
/** The same in our format. */
const preparedPath = (folder: string, index: number): string => join(folder, `${hex(index)}.snap.sqlite`);
const temporaryPath = (folder: string): string => join(folder, `tmp-${nanoid(8)}.sqlite`);

/**
 * The database of a member that starts. It is not behind the newest snapshot.
 * @throws EnvironmentError backend_behind, backend_gone, backend_damaged …: with what to do.
 */
export async function openBackend(options: OpenBackendOptions, log: LogState): Promise<SqliteBackend> {
  const { folder } = options;
  try {
    const backend = await find(options, log);
    removeOlder(folder, newestGeneration(folder));
    for (const prepared of filesEnding(".snap.sqlite", folder)) await rm(prepared, { force: true });
    await leaveMark(folder);
    return backend;
  } catch (error) {
    throw sqliteFailure(folder, error);
  }
}

async function find(options: OpenBackendOptions, log: LogState): Promise<SqliteBackend> {
  const { folder } = options;
  const { snapshotIndex } = log;
  const own = await openOwn(options);
  let opened = own;
  try {
    const path = join(folder, ETCD_DATABASE);
    const isEmpty = statSync(path, { throwIfNoEntry: false })?.size === 0;
    // An etcd that was killed in its first moment leaves an empty one.
    if (isEmpty && own === undefined && snapshotIndex === 0) await rm(path);
    // An empty one is made by etcd's tools that look for a database here while there is ours.
    const hasData = existsSync(path) && (own === undefined || !isEmpty);
    const etcds = hasData ? await attempt(path, () => inspectBbolt(path)) : undefined;
    const index = etcds?.consistentIndex ?? 0;
    const newest = own !== undefined && own.consistentIndex >= index ? own : etcds;
    if (newest !== undefined) checkAgainstLog(folder, newest, log);

    if (existsSync(path)) opened = await takeOver(options, own, index);
    if (opened === undefined) return await begin(options, snapshotIndex);
    if (opened.consistentIndex >= snapshotIndex) return opened;
    if (isReceived(folder, snapshotIndex)) {
      // The log says that it belongs in its place, and a crash came before it was there.
      const fresh = await installReceived(opened, options, snapshotIndex);
      await opened.close();
      return fresh;
    }
    return await advance(opened, options, snapshotIndex);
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

/** Runs before an import, so that etcd can still use a refused directory. @throws EnvironmentError log_gone, backend_behind */
function checkAgainstLog(
  folder: string,
  { path, consistentIndex, isUnused = false }: FoundDatabase,
  { isNew, snapshotIndex }: LogState,
): void {
  if (isNew && consistentIndex > 0) {
    throw new EnvironmentError(
      "log_gone",
      `${folder} holds a v3 database of a member, and there is no log of it; if the log is elsewhere, say where by ` +
        "--wal-dir; if it is lost, remove this member from the cluster and add it again with an empty data directory",
    );
  }
  if (consistentIndex >= snapshotIndex || isUnused || isReceived(folder, snapshotIndex)) return;
  throw new EnvironmentError(
    "backend_behind",
    `database file (${path} index ${consistentIndex}) does not match with snapshot (index ` +
      `${snapshotIndex}): some of it is lost; remove this member from the cluster and add it again with an empty data ` +
      "directory",
  );
}

function openOwn(options: OpenBackendOptions): Promise<SqliteBackend | undefined> {
  const generation = newestGeneration(options.folder);
  if (generation === 0) return Promise.resolve(undefined);
  return SqliteBackend.open({ ...options, generation });
}

/** There is a `db`: an etcd has left it, or a crash after it was imported, or whoever made it for an etcd. */
async function takeOver(
  options: OpenBackendOptions,
  own: SqliteBackend | undefined,
  index: number,
): Promise<SqliteBackend> {
  const { folder } = options;
  const logger = options.logger.named("etcdserver/backend.go");
  const path = join(folder, ETCD_DATABASE);
  if (own !== undefined && own.consistentIndex >= index) {
    const to = await putAside(folder);
    logger.warn("put aside the database of an etcd: it has nothing that is not here", {
      path,
      to,
      "consistent-index": index,
      "current-consistent-index": own.consistentIndex,
    });
    return own;
  }
  logger.info("importing the database of an etcd", { path, "consistent-index": index });
  const start = performance.now();
  const imported = temporaryPath(folder);
  await attempt(path, () => importBbolt(path, imported));
  const backend = await succeed(options, own, imported);
  await own?.close();
  const to = await putAside(folder);
  logger.info("imported the database of an etcd, which is kept under another name", {
    path,
    to,
    took: `${Math.round(performance.now() - start)}ms`,
  });
  return backend;
}

/** There is no database at all. */
async function begin(options: OpenBackendOptions, snapshotIndex: number): Promise<SqliteBackend> {
  const { folder } = options;
  if (isReceived(folder, snapshotIndex)) {
    await prepareReceived(options, snapshotIndex);
    const backend = await succeed(options, undefined, preparedPath(folder, snapshotIndex));
    await rm(receivedPath(folder, snapshotIndex), { force: true });
    return backend;
  }
  if (snapshotIndex > 0 && existsSync(markPath(folder))) {
    throw new EnvironmentError(
      "backend_gone",
      `the v3 database in ${folder} is gone, and the log begins after the snapshot of ${snapshotIndex}: put ` +
        "v3-*.sqlite back, or remove this member from the cluster and add it again with an empty data directory",
    );
  }
  const temporary = temporaryPath(folder);
  createFile(temporary);
  return advance(await succeed(options, undefined, temporary), options, snapshotIndex);
}

/**
 * A quorate without a v3 database has made the snapshot: nobody had used the v3 API until then, or it would have refused
 * to go on.
 */
async function advance(
  backend: SqliteBackend,
  { logger }: OpenBackendOptions,
  snapshotIndex: number,
): Promise<SqliteBackend> {
  if (backend.consistentIndex >= snapshotIndex) return backend;
  logger
    .named("etcdserver/backend.go")
    .warn("the snapshot is of a member without v3 data: begins with none", {
      "snapshot-index": snapshotIndex,
    });
  backend.setConsistentIndex(snapshotIndex, 0);
  await backend.makeDurable();
  return backend;
}

/**
 * Makes the database that came with the snapshot of `index` one of ours, beside the one in use: seconds of work, and the
 * proof that it can be used. Again: nothing.
 * @throws RefusedError bbolt_damaged, revision_key, database_behind: whoever has sent it is to be told; EnvironmentError
 * disk_full …
 */
export async function prepareReceived({ folder }: OpenBackendOptions, index: number): Promise<void> {
  const prepared = preparedPath(folder, index);
  if (existsSync(prepared)) return;
  const received = receivedPath(folder, index);
  const held = inspectBbolt(received).consistentIndex;
  if (held < index) {
    throw new RefusedError(
      "database_behind",
      `the database that came with the snapshot of ${index} is of entry ${held}`,
    );
  }
  const temporary = temporaryPath(folder);
  await importBbolt(received, temporary);
  await rename(temporary, prepared);
}

/**
 * Goes over to the database that came with the snapshot of `index`; the log vouches for it. `backend` can be read until it
 * is closed; nothing that is put there from now on counts.
 * @throws EnvironmentError
 */
export async function installReceived(
  backend: SqliteBackend,
  options: OpenBackendOptions,
  index: number,
): Promise<SqliteBackend> {
  const { folder } = options;
  const received = receivedPath(folder, index);
  await attempt(received, () => prepareReceived(options, index));
  const fresh = await succeed(options, backend, preparedPath(folder, index));
  await rm(received, { force: true });
  return fresh;
}

const isReceived = (folder: string, index: number): boolean =>
  existsSync(receivedPath(folder, index)) || existsSync(preparedPath(folder, index));

/** Opens the complete file at `path` as what comes after `own`. */
function succeed(
  options: OpenBackendOptions,
  own: SqliteBackend | undefined,
  path: string,
): Promise<SqliteBackend> {
  if (own !== undefined) return own.succeedBy(path);
  promote(path, options.folder, 1);
  return SqliteBackend.open({ ...options, generation: 1 });
}

/** @throws EnvironmentError in place of what is refused: here nobody has sent it. */
async function attempt<T>(path: string, work: () => T | Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof RefusedError)) throw error;
    throw new EnvironmentError("backend_damaged", `cannot use the database ${path}: ${error.message}`, {
      cause: error,
    });
  }
}

/** @throws RefusedError bbolt_damaged */
export function inspectBbolt(path: string): FoundDatabase {
  const reader = BboltReader.open(path);
  try {
    const consistentIndex = consistentIndexIn(reader.get("meta", bytesOfLatin1(CONSISTENT_INDEX)));
    return { path, consistentIndex, isUnused: isUntouched(reader) };
  } finally {
    reader.close();
  }
}

/** Renames etcd's database; what has its name already keeps it. */
async function putAside(folder: string): Promise<string> {
  let to = join(folder, IMPORTED);
  for (let count = 2; existsSync(to); count += 1) to = join(folder, `${IMPORTED}.${count}`);
  await rename(join(folder, ETCD_DATABASE), to);
  await syncDirectory(folder);
  return to;
}

/** Nobody has used the v3 API of this cluster. */
function isUntouched(reader: BboltReader): boolean {
  for (const bucket of USED_BUCKETS) for (const _ of reader.items(bucket)) return false;
  if (COMPACTIONS.some((key) => reader.get("meta", bytesOfLatin1(key)) !== undefined)) return false;
  const authRevision = reader.get("auth", bytesOfLatin1("authRevision"));
  return authRevision === undefined || uint64Of(authRevision) <= FIRST_AUTH_REVISION;
}

const USED_BUCKETS = ["key", "lease", "alarm", "authUsers", "authRoles"] as const;
/** What is left where everything was deleted and compacted: revisions do not begin anew. */
const COMPACTIONS = ["scheduledCompactRev", "finishedCompactRev"] as const;
const FIRST_AUTH_REVISION = 1;

const markPath = (folder: string): string => join(dirname(folder), MARK);

async function leaveMark(folder: string): Promise<void> {
  const mark = markPath(folder);
  if (existsSync(mark)) return;
  await writeFile(mark, "", { mode: 0o600 });
  await syncDirectory(dirname(mark));
}
