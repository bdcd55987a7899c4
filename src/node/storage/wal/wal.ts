/** The log on disk: makes and opens a folder of segments in etcd's format (`server/storage/wal`). */
import { constants } from "node:fs";
import { copyFile, open, readdir, rename, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { makeDirectory } from "../../../lib/make-directory.ts";
import { syncDirectory } from "../../../lib/sync-directory.ts";
import { encodeMetadata } from "../../../wire/proto/metadata.ts";
import { EMPTY_HARD_STATE } from "../../raft/message.ts";
import { readContents, readMarks, type WalStart } from "./contents.ts";
import { RecordEncoder } from "./encoder.ts";
import { FileWal, SEGMENT_BYTES, type WalOptions } from "./file-wal.ts";
import { type LogEnd, listSegments } from "./log-reader.ts";
import type { SnapshotMark, Wal, WalContents, WalMetadata, WalWrite } from "./ports.ts";
import { SegmentFile } from "./segment-file.ts";
import { formatSegmentName } from "./segment-name.ts";
import { unusable } from "./wal-error.ts";

/** True if the folder holds segments: the member was started before. @throws EnvironmentError wal_open */
export function walExists(directory: string): boolean {
  try {
    return listSegments(directory).length > 0;
  } catch (error) {
    throw unusable(directory, error);
  }
}

/**
 * Makes the folder of a new member: as `<directory>.tmp` first, and renamed when it is durable.
 * @param founding What the log begins with: either all of it is there after a crash, or no log at all.
 * @throws EnvironmentError wal_open
 */
export async function createWal(
  options: WalOptions,
  metadata: WalMetadata,
  founding: WalWrite = { entries: [], hardState: undefined },
): Promise<Wal> {
  const directory = resolve(options.directory);
  const temporary = `${directory}.tmp`;
  const first = { sequence: 0, index: 0 };
  const encodedMetadata = encodeMetadata(metadata);
  const encoder = new RecordEncoder(0);
  encoder.head(encodedMetadata, undefined);
  encoder.mark({ index: 0, term: 0, confState: undefined });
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
      await wal.append([founding], true);
      await syncDirectory(temporary);
      await rename(temporary, directory);
      await syncDirectory(dirname(directory));
    } catch (error) {
      await wal.close();
      throw error;
    }
    return wal;
  } catch (error) {
    throw unusable(options.directory, error);
  }
}

/**
 * Reads what comes after `start` and makes the log ready to be written on. A torn end is cut off and told in a line
 * of the log.
 * @param check Sees the contents before any file changes, and may throw to refuse them.
 * @throws EnvironmentError where the files are damaged (wal_corrupt), do not fit `start` (wal_mismatch) or cannot be
 * used (wal_open): the message has file, offset and advice.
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
    throw unusable(directory, error);
  }
}

/**
 * The snapshot marks that may be started from: not beyond the last commit index stored. Oldest first. Nothing is
 * changed. Source: etcd `wal.ValidSnapshotEntries`.
 * @throws EnvironmentError wal_corrupt, wal_mismatch, wal_open
 */
export function validMarks(directory: string): SnapshotMark[] {
  try {
    return readMarks(directory);
  } catch (error) {
    throw unusable(directory, error);
  }
}

/** Keeps a copy of the torn segment for those who want to look at it; the segment itself is cut when it is opened. */
async function repair({ logger }: WalOptions, { path, offset, size }: LogEnd): Promise<void> {
  const broken = `${path}.broken`;
  const log = logger.named("wal/repair.go");
  log.info("repairing", { path });
  await copyFile(path, broken, constants.COPYFILE_FICLONE);
  const copy = await open(broken, "r");
  try {
    await copy.sync();
  } finally {
    await copy.close();
  }
  await syncDirectory(dirname(path));
  log.warn("repaired: the last write was cut off, and was not acknowledged to anybody", {
    path,
    "good-bytes": offset,
    "file-bytes": size,
    "broken-path": broken,
  });
}

/** Removes segments that were being made. */
async function removeTemporaries(directory: string): Promise<void> {
  for (const name of await readdir(directory))
    if (name.endsWith(".tmp")) await rm(join(directory, name), { force: true });
}
