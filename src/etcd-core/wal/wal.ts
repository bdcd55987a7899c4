/** Creates and opens the write-ahead log, a folder of segments in etcd's format (`server/storage/wal`). */

import { constants } from "node:fs";
import { copyFile, readdir, rename, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { encodeMetadata, type Metadata } from "#etcd-api/proto/metadata.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { syncDirectory, syncPath } from "#lib/files/sync-directory.ts";
import { EMPTY_HARD_STATE } from "#raft/message.ts";
import { readContents, readMarks, type WalStart } from "./contents.ts";
import { RecordEncoder } from "./encoder.ts";
import { FileWal, SEGMENT_BYTES, type WalOptions } from "./file-wal.ts";
import type { SnapshotMark, Wal, WalContents, WalWrite } from "./interfaces.ts";
import { type LogEnd, listSegments } from "./log-reader.ts";
import { SegmentFile } from "./segment-file.ts";
import { formatSegmentName } from "./segment-name.ts";
import { walOpenError } from "./wal-error.ts";

/**
 * Whether the folder holds segments, which means that the member has started before.
 * @throws EnvironmentError wal_open
 */
export function walExists(directory: string): boolean {
  try {
    return listSegments(directory).length > 0;
  } catch (error) {
    throw walOpenError(directory, error);
  }
}

/**
 * Creates the log of a new member as `<directory>.tmp`, and renames it once it is durable.
 * @param initial The first write. After a crash, the log either has all of it or does not exist.
 * @param writeMore Adds synced records that the log must never be without, such as the mark of a restored snapshot.
 * @throws EnvironmentError wal_open
 */
export async function createWal(
  options: WalOptions,
  metadata: Metadata,
  initial: WalWrite = { entries: [], hardState: undefined },
  writeMore?: (wal: Wal) => Promise<void>,
): Promise<Wal> {
  const directory = resolve(options.directory);
  const temporary = `${directory}.tmp`;
  const first = { sequence: 0, index: 0 };
  const encodedMetadata = encodeMetadata(metadata);
  const encoder = new RecordEncoder(0);
  encoder.writeHead(encodedMetadata, undefined);
  encoder.writeMark({ index: 0, term: 0, confState: undefined });
  try {
    await rm(temporary, { recursive: true, force: true });
    makeDirectory(temporary);
    const segmentBytes = options.segmentBytes ?? SEGMENT_BYTES;
    const file = await SegmentFile.create(
      join(temporary, formatSegmentName(first)),
      segmentBytes,
      options.unsafeNoFsync !== true,
    );
    const wal = new FileWal(options, {
      segments: [first],
      released: 0,
      file,
      encoder,
      metadata: encodedMetadata,
      hardState: EMPTY_HARD_STATE,
      lastIndex: 0,
    });
    try {
      await wal.append([initial], true);
      await writeMore?.(wal);
      await syncDirectory(temporary);
      await rename(temporary, directory);
      await syncDirectory(dirname(directory));
    } catch (error) {
      await wal.close();
      throw error;
    }
    return wal;
  } catch (error) {
    throw walOpenError(options.directory, error);
  }
}

/**
 * Reads everything after `start` and opens the log for writing. A torn tail is truncated with a warning.
 * @param check Sees the contents before any file changes, and may throw to reject them.
 * @throws EnvironmentError wal_corrupt (damaged), wal_mismatch (does not match `start`), wal_open
 */
export async function openWal(
  options: WalOptions,
  start: WalStart,
  check?: (contents: WalContents) => void,
): Promise<{ readonly wal: Wal; readonly contents: WalContents }> {
  const { directory } = options;
  try {
    const { contents, end } = readContents(directory, start);
    check?.(contents);
    if (end.torn) await repair(options, end);
    await removeTemporaries(directory);
    const segments = listSegments(directory);
    const file = await SegmentFile.open(
      end.path,
      end.offset,
      options.segmentBytes ?? SEGMENT_BYTES,
      options.unsafeNoFsync !== true,
    );
    const wal = new FileWal(options, {
      segments,
      released: Math.max(
        0,
        segments.findLastIndex(({ index }) => index <= start.index),
      ),
      file,
      encoder: new RecordEncoder(end.crc),
      metadata: encodeMetadata(contents.metadata),
      hardState: contents.hardState,
      lastIndex: contents.entries.at(-1)?.index ?? start.index,
    });
    return { wal, contents };
  } catch (error) {
    throw walOpenError(directory, error);
  }
}

/**
 * Returns the snapshot marks up to the last stored commit index, oldest first. A member can start from any of them.
 * Changes no file. Source: etcd `wal.ValidSnapshotEntries`.
 * @throws EnvironmentError wal_corrupt, wal_mismatch, wal_open
 */
export function readValidMarks(directory: string): SnapshotMark[] {
  try {
    return readMarks(directory);
  } catch (error) {
    throw walOpenError(directory, error);
  }
}

/** Saves a copy of the torn segment for inspection. `SegmentFile.open` truncates the original. */
async function repair({ logger }: WalOptions, { path, offset, size }: LogEnd): Promise<void> {
  const broken = `${path}.broken`;
  const log = logger.child({ caller: "etcd-core/wal/wal" });
  log.info({ path }, "repairing");
  await copyFile(path, broken, constants.COPYFILE_FICLONE);
  syncPath(broken);
  await syncDirectory(dirname(path));
  log.warn(
    { path, "good-bytes": offset, "file-bytes": size, "broken-path": broken },
    "repaired the log by discarding an incomplete, unacknowledged write",
  );
}

/** Removes unfinished segments. */
async function removeTemporaries(directory: string): Promise<void> {
  for (const name of await readdir(directory))
    if (name.endsWith(".tmp")) await rm(join(directory, name), { force: true });
}
