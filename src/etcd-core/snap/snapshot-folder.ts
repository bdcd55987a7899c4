/**
 * The folder `member/snap`: v2 store snapshots in etcd's format, and the databases received with them. Unlike etcd, we
 * write each file under a temporary name, sync it and rename it.
 * Source: etcd `server/etcdserver/api/snap/{snapshotter,db}.go`.
 */
import { readdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Logger } from "pino";
import { toPlainBytes } from "#lib/bytes/bytes.ts";
import { toPaddedHex } from "#lib/bytes/padded-hex.ts";
import { EnvironmentError, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { type FileCheck, TEMPORARY_PREFIX, writeFileDurably } from "#lib/files/write-file.ts";
import type { Snapshot } from "#raft/message.ts";
import { decodeSnapFile, encodeSnapFile } from "./snap-file.ts";

const SNAPSHOT_SUFFIX = ".snap";
const DATABASE_SUFFIX = ".snap.db";
/** A received database in our format, ready to be installed (`src/etcd-core/storage/open-backend.ts`). */
const PREPARED_SUFFIX = ".snap.sqlite";
/** The prefix of the files that etcd leaves behind after an interrupted defragmentation. */
const DEFRAG_PREFIX = "db.tmp";

/**
 * The limit on received databases that are not installed yet; the oldest is removed first. A leader sends one at a
 * time, but resends when it considers one lost.
 */
const WAITING_MAX = 8;

/** World-readable, as in etcd. The parent folder keeps other users out. */
const SNAPSHOT_MODE = 0o644;
const DATABASE_MODE = 0o600;

export interface SnapshotMetrics {
  snapshotMarshalled(seconds: number): void;
  /** The time to encode, write and sync the file. */
  snapshotSaved(seconds: number): void;
  databaseSynced(seconds: number): void;
  /** The time to receive, write and sync the file. */
  databaseSaved(seconds: number): void;
}

const secondsSince = (start: number): number => (performance.now() - start) / 1000;

export class SnapshotFolder {
  readonly #directory: string;
  readonly #logger: Logger;
  readonly #metrics: SnapshotMetrics | undefined;
  /**
   * The index of the newest snapshot that the log has recorded. Newer files may be unusable, so they must never cause
   * this snapshot to be purged.
   */
  #newestRecorded = 0;

  constructor(directory: string, logger: Logger, metrics: SnapshotMetrics | undefined) {
    this.#directory = directory;
    this.#metrics = metrics;
    this.#logger = logger.child({ caller: "etcd-core/snap/snapshot-folder" });
  }

  /**
   * Creates the folder if necessary, and removes the leftovers of interrupted transfers.
   * @param directory `member/snap`
   * @throws EnvironmentError snap_open
   */
  static async open(directory: string, logger: Logger, metrics?: SnapshotMetrics): Promise<SnapshotFolder> {
    try {
      makeDirectory(directory);
      for (const name of await readdir(directory))
        if (name.startsWith(TEMPORARY_PREFIX) || name.startsWith(DEFRAG_PREFIX))
          await rm(join(directory, name), { force: true });
    } catch (error) {
      throw openError(directory, error);
    }
    return new SnapshotFolder(directory, logger, metrics);
  }

  /**
   * Durably writes `%016x-%016x.snap` (term, index). Record it in the log afterwards.
   * @throws EnvironmentError snap_write
   */
  async save(snapshot: Snapshot): Promise<void> {
    const name = `${toPaddedHex(snapshot.term)}-${toPaddedHex(snapshot.index)}${SNAPSHOT_SUFFIX}`;
    const start = performance.now();
    const content = encodeSnapFile(snapshot);
    this.#metrics?.snapshotMarshalled(secondsSince(start));
    await writeFileDurably(join(this.#directory, name), SNAPSHOT_MODE, content);
    this.#metrics?.snapshotSaved(secondsSince(start));
  }

  /**
   * Loads the newest readable snapshot that matches one of `marks`, if any. Renames damaged files to `.broken`.
   * @throws EnvironmentError snap_open
   */
  async loadNewest(
    marks: readonly { readonly index: number; readonly term: number }[],
  ): Promise<Snapshot | undefined> {
    for (const name of (await this.#listFiles(SNAPSHOT_SUFFIX)).toReversed()) {
      const snapshot = await this.#read(name);
      if (snapshot === undefined) continue;
      const { index, term } = snapshot;
      if (!marks.some((mark) => mark.index === index && mark.term === term)) continue;
      this.markRecorded(index);
      return snapshot;
    }
    return undefined;
  }

  /** Call this once the log has recorded snapshot `index` and its database is installed. */
  markRecorded(index: number): void {
    this.#newestRecorded = Math.max(this.#newestRecorded, index);
  }

  /**
   * Saves the v3 part of an incoming snapshot as `%016x.snap.db`, replacing an existing file.
   * @throws EnvironmentError snap_write, or any error from `body`.
   */
  saveDatabase(index: number, body: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#saveReceived(`${toPaddedHex(index)}${DATABASE_SUFFIX}`, body);
  }

  /**
   * Like `saveDatabase`, but for a file in quorate's format. The file gets its final name, `%016x.snap.sqlite`, only
   * once `check` has resolved.
   */
  savePrepared(index: number, body: AsyncIterable<Uint8Array>, check: FileCheck): Promise<void> {
    return this.#saveReceived(`${toPaddedHex(index)}${PREPARED_SUFFIX}`, body, check);
  }

  async #saveReceived(file: string, body: AsyncIterable<Uint8Array>, check?: FileCheck): Promise<void> {
    const start = performance.now();
    const onSync = (seconds: number): void => this.#metrics?.databaseSynced(seconds);
    await writeFileDurably(join(this.#directory, file), DATABASE_MODE, body, { onSync, check });
    this.#metrics?.databaseSaved(secondsSince(start));
    for (const suffix of [DATABASE_SUFFIX, PREPARED_SUFFIX]) {
      const waiting = (await this.#listFiles(suffix)).filter(
        (name) => parseIndex(name) > this.#newestRecorded,
      );
      await this.#removeOldest(waiting, WAITING_MAX);
    }
  }

  /**
   * Removes all but the newest `keep` snapshots and databases; 0 keeps all. Ignores files newer than the last recorded
   * snapshot, because a crash may have left them and start-up needs a recorded one. Logs failed removals.
   */
  async purge(keep: number): Promise<void> {
    if (keep === 0) return;
    for (const suffix of [SNAPSHOT_SUFFIX, DATABASE_SUFFIX, PREPARED_SUFFIX]) {
      const names = (await this.#listFiles(suffix)).filter(
        (name) => parseIndex(name) <= this.#newestRecorded,
      );
      // A prepared database that is still here was never installed, and never will be.
      await this.#removeOldest(names, suffix === PREPARED_SUFFIX ? 0 : keep);
    }
  }

  async #removeOldest(names: readonly string[], keep: number): Promise<void> {
    for (const name of names.slice(0, Math.max(0, names.length - keep))) {
      const path = join(this.#directory, name);
      try {
        await rm(path, { force: true });
        this.#logger.info({ path }, "purged");
      } catch (error) {
        this.#logger.warn({ path, error }, "failed to remove an old snapshot");
      }
    }
  }

  /** Lists the files with a suffix. The names are fixed-width numbers, so sorting puts the oldest first. */
  async #listFiles(suffix: string): Promise<string[]> {
    try {
      const names = await readdir(this.#directory);
      return names.filter((name) => name.endsWith(suffix)).toSorted();
    } catch (error) {
      throw openError(this.#directory, error);
    }
  }

  async #read(name: string): Promise<Snapshot | undefined> {
    const path = join(this.#directory, name);
    try {
      const bytes = await readFile(path);
      return decodeSnapFile(toPlainBytes(bytes));
    } catch (error) {
      if (!(error instanceof RefusedError)) throw openError(path, error);
      const broken = `${path}.broken`;
      this.#logger.warn({ path, "broken-path": broken, error }, "failed to read a snap file; moved it aside");
      await rename(path, broken);
      return undefined;
    }
  }
}

/** Parses `TERM-INDEX.snap`, `INDEX.snap.db` or `INDEX.snap.sqlite`. Other names give NaN and are never purged. */
function parseIndex(name: string): number {
  return Number.parseInt(/([0-9a-f]{16})\.snap(?:\.db|\.sqlite)?$/.exec(name)?.[1] ?? "", 16);
}

function openError(path: string, error: unknown): EnvironmentError {
  const text = getErrorMessage(error);
  return new EnvironmentError("snap_open", `cannot use ${path}: ${text}`, { cause: error });
}
