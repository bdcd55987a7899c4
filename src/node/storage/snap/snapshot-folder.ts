/**
 * The folder `member/snap`: snapshots of the v2 tree in etcd's files, and databases that came with them. Files are
 * written under another name, made durable and renamed, where etcd writes them in place.
 * Source: etcd `server/etcdserver/api/snap/{snapshotter,db}.go`.
 */
import { readdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { EnvironmentError, messageOf, RefusedError } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/logger.ts";
import { makeDirectory } from "../../../lib/make-directory.ts";
import type { Snapshot } from "../../raft/message.ts";
import { decodeSnapFile, encodeSnapFile } from "./snap-file.ts";
import { TEMPORARY_PREFIX, writeFileDurably } from "./write-file.ts";

const SNAPSHOT_SUFFIX = ".snap";
const DATABASE_SUFFIX = ".snap.db";
/** One that was received, made ready to be installed (`src/node/storage/backend/open-backend.ts`). */
const PREPARED_SUFFIX = ".snap.sqlite";
/** What etcd leaves of a defragmentation that was cut off. */
const DEFRAG_PREFIX = "db.tmp";

/**
 * Databases that wait to be installed, or never will be: a leader sends one at a time, and another where it believes that
 * one to be lost. The oldest makes way.
 */
const WAITING_MAX = 8;

/** Readable by all, as etcd's are: the folder above is closed to others. */
const SNAPSHOT_MODE = 0o644;
const DATABASE_MODE = 0o600;

/** How long things take, in seconds. */
export interface SnapshotMetrics {
  snapshotMarshalled(seconds: number): void;
  /** From its content to a durable file. */
  snapshotSaved(seconds: number): void;
  databaseSynced(seconds: number): void;
  /** From the first byte that came to a durable file. */
  databaseSaved(seconds: number): void;
}

const secondsSince = (start: number): number => (performance.now() - start) / 1000;
const hex = (value: number): string => value.toString(16).padStart(16, "0");

export class SnapshotFolder {
  readonly #directory: string;
  readonly #logger: Logger;
  readonly #metrics: SnapshotMetrics | undefined;
  /** Of the newest snapshot that the log names: what is newer may be of no use, and must not crowd it out. */
  #newestNamed = 0;

  private constructor(directory: string, logger: Logger, metrics: SnapshotMetrics | undefined) {
    this.#directory = directory;
    this.#metrics = metrics;
    this.#logger = logger.named("snap/snapshotter.go");
  }

  /**
   * Makes the folder if it is not there, and removes what transfers that were cut off have left in it.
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
      throw unreadable(directory, error);
    }
    return new SnapshotFolder(directory, logger, metrics);
  }

  /**
   * Writes `%016x-%016x.snap` (term, index); durable when it resolves. The log's mark comes after it.
   * @throws EnvironmentError snap_write
   */
  async save(snapshot: Snapshot): Promise<void> {
    const name = `${hex(snapshot.term)}-${hex(snapshot.index)}${SNAPSHOT_SUFFIX}`;
    const start = performance.now();
    const content = encodeSnapFile(snapshot);
    this.#metrics?.snapshotMarshalled(secondsSince(start));
    await writeFileDurably(join(this.#directory, name), SNAPSHOT_MODE, content);
    this.#metrics?.snapshotSaved(secondsSince(start));
  }

  /**
   * The newest snapshot that one of `marks` names and that can be read; one that cannot is renamed to `.broken`.
   * Undefined: start from the first entry.
   * @throws EnvironmentError snap_open
   */
  async loadNewest(
    marks: readonly { readonly index: number; readonly term: number }[],
  ): Promise<Snapshot | undefined> {
    for (const name of (await this.#names(SNAPSHOT_SUFFIX)).toReversed()) {
      const snapshot = await this.#read(name);
      if (snapshot === undefined) continue;
      const { index, term } = snapshot;
      if (!marks.some((mark) => mark.index === index && mark.term === term)) continue;
      this.named(index);
      return snapshot;
    }
    return undefined;
  }

  /** The log names the snapshot of `index` from now on, and its database is in its place. */
  named(index: number): void {
    this.#newestNamed = Math.max(this.#newestNamed, index);
  }

  /**
   * Keeps the v3 part of a snapshot that is coming in as `%016x.snap.db`, in place of one that is there.
   * @throws EnvironmentError snap_write; what `body` throws is thrown on.
   */
  async saveDatabase(index: number, body: AsyncIterable<Uint8Array>): Promise<void> {
    const start = performance.now();
    await writeFileDurably(this.#received(index), DATABASE_MODE, body, (seconds) =>
      this.#metrics?.databaseSynced(seconds),
    );
    this.#metrics?.databaseSaved(secondsSince(start));
    for (const suffix of [DATABASE_SUFFIX, PREPARED_SUFFIX]) {
      const waiting = (await this.#names(suffix)).filter((name) => indexIn(name) > this.#newestNamed);
      await this.#removeAll(waiting, WAITING_MAX);
    }
  }

  /**
   * Removes the oldest snapshots and databases beyond `keep` of each; 0 keeps all. Those are not counted, nor removed,
   * that the log does not name (yet): a crash may have left them, and a start needs one that it names. Says what it
   * could not remove.
   */
  async purge(keep: number): Promise<void> {
    if (keep === 0) return;
    for (const suffix of [SNAPSHOT_SUFFIX, DATABASE_SUFFIX, PREPARED_SUFFIX]) {
      const names = (await this.#names(suffix)).filter((name) => indexIn(name) <= this.#newestNamed);
      await this.#removeAll(names, keep);
    }
  }

  /** But for the last `keep` of them. */
  async #removeAll(names: readonly string[], keep: number): Promise<void> {
    for (const name of names.slice(0, Math.max(0, names.length - keep))) {
      const path = join(this.#directory, name);
      try {
        await rm(path, { force: true });
        this.#logger.info("purged", { path });
      } catch (error) {
        this.#logger.warn("failed to remove an old snapshot", { path, error });
      }
    }
  }

  #received(index: number): string {
    return join(this.#directory, `${hex(index)}${DATABASE_SUFFIX}`);
  }

  /** Oldest first: names are numbers of one length. */
  async #names(suffix: string): Promise<string[]> {
    try {
      const names = await readdir(this.#directory);
      return names.filter((name) => name.endsWith(suffix)).toSorted();
    } catch (error) {
      throw unreadable(this.#directory, error);
    }
  }

  async #read(name: string): Promise<Snapshot | undefined> {
    const path = join(this.#directory, name);
    try {
      const bytes = await readFile(path);
      return decodeSnapFile(new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length));
    } catch (error) {
      if (!(error instanceof RefusedError)) throw unreadable(path, error);
      const broken = `${path}.broken`;
      this.#logger.warn("failed to read a snap file: it is put aside", {
        path,
        "broken-path": broken,
        error,
      });
      await rename(path, broken);
      return undefined;
    }
  }
}

/** Of `TERM-INDEX.snap`, `INDEX.snap.db` and `INDEX.snap.sqlite`; NaN for other names, which are nobody's business here. */
function indexIn(name: string): number {
  return Number.parseInt(/([0-9a-f]{16})\.snap(?:\.db|\.sqlite)?$/.exec(name)?.[1] ?? "", 16);
}

function unreadable(path: string, error: unknown): EnvironmentError {
  const text = messageOf(error);
  return new EnvironmentError("snap_open", `cannot use ${path}: ${text}`, { cause: error });
}
