/** Atomic file writes that survive a power failure. */
import { closeSync, fsyncSync, openSync, renameSync, rmSync } from "node:fs";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { nanoid } from "nanoid";
import { EnvironmentError, getErrorMessage } from "../errors.ts";
import { syncDescriptor, syncDescriptorData, syncDirectory, syncPath } from "./sync-directory.ts";

/** The prefix of unfinished files, as in etcd. Start-up removes them. */
export const TEMPORARY_PREFIX = "tmp";

/** Returns a new path for a temporary file beside `path`. */
export function toTemporaryPath(path: string): string {
  return join(dirname(path), `${TEMPORARY_PREFIX}${nanoid(8)}-${basename(path)}`);
}

/**
 * Returns the final name that a temporary file was going to get, or undefined if `name` is not a temporary file's name.
 * That name may be reached through another temporary file.
 */
export const parseTemporaryName = (name: string): string | undefined =>
  /^(?:tmp[\w-]{8}-)+(.+)$/.exec(name)?.[1];

/** Large files are synced in steps, so that one long final sync does not stall the WAL. */
const SYNC_EVERY_BYTES = 16 * 1024 * 1024;
/** Smaller chunks, such as those from a socket, are joined, because each write is a round trip to a thread. */
const WRITE_BYTES = 512 * 1024;

/**
 * Verifies the complete file while it still has its temporary name. If the promise rejects, the file is deleted instead
 * of renamed.
 */
export type FileCheck = (temporaryPath: string) => Promise<void>;

interface WriteHooks {
  /** Called with the duration of the final sync. */
  readonly onSync?: (seconds: number) => void;
  readonly check?: FileCheck | undefined;
}

interface Replacement {
  readonly mode: number;
  /** By default `PATH.tmp`, so that the next write removes the leftover of a crash. Concurrent writers each need their own. */
  readonly temporary?: string;
}

interface AsyncReplacement extends Replacement, WriteHooks {
  /** Converts the error of a step other than `write` and `check`. */
  readonly toError?: (error: unknown) => unknown;
}

/** Lets `write` fill a temporary file, syncs it and renames it to `path`, replacing an existing file. */
export async function replaceFile(
  path: string,
  write: (file: FileHandle) => Promise<void>,
  { mode, temporary = `${path}.tmp`, onSync, check, toError = (error) => error }: AsyncReplacement,
): Promise<void> {
  const fail = (error: unknown): never => {
    throw toError(error);
  };
  const removeTemporary = (): Promise<void> => rm(temporary, { force: true }).catch(() => undefined);
  try {
    // Never write through a leftover, which may be another user's link or file.
    await removeTemporary();
    const file = await open(temporary, "wx", mode).catch(fail);
    try {
      await write(file);
      const start = performance.now();
      await syncDescriptor(file.fd).catch(fail);
      onSync?.((performance.now() - start) / 1000);
    } finally {
      await file.close();
    }
    await check?.(temporary);
    await rename(temporary, path).catch(fail);
  } catch (error) {
    await removeTemporary();
    throw error;
  }
  await syncDirectory(dirname(path)).catch(fail);
}

/** Like `replaceFile`, for callers that must block. */
export function replaceFileSync(
  path: string,
  write: (descriptor: number) => void,
  { mode, temporary = `${path}.tmp`, isDurable = true }: Replacement & { readonly isDurable?: boolean },
): void {
  rmSync(temporary, { force: true });
  const descriptor = openSync(temporary, "wx", mode);
  try {
    try {
      write(descriptor);
      if (isDurable) fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
    renameSync(temporary, path);
  } finally {
    rmSync(temporary, { force: true });
  }
  if (isDurable) syncPath(dirname(path));
}

/**
 * Like `replaceFile`, for a large file that arrives in chunks.
 * @throws EnvironmentError snap_write, or any error from `chunks` or `check`.
 */
export async function writeFileDurably(
  path: string,
  mode: number,
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  hooks: WriteHooks = {},
): Promise<void> {
  const toError = (error: unknown): Error => createWriteError(path, error);
  const options = { ...hooks, mode, temporary: toTemporaryPath(path), toError };
  await replaceFile(path, (file) => writeAll(path, file, chunks), options);
}

async function writeAll(
  path: string,
  file: FileHandle,
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): Promise<void> {
  let unsynced = 0;
  let syncing: Promise<void> | undefined;
  try {
    for await (const chunk of joinChunks(chunks)) {
      // Unlike `write`, `appendFile` continues after a short write.
      await wrapWriteError(path, file.appendFile(chunk));
      unsynced += chunk.length;
      if (unsynced < SYNC_EVERY_BYTES) continue;
      // Do not wait for the new sync, so that the disk can work on it while more data arrives.
      await syncing;
      syncing = wrapWriteError(path, syncDescriptorData(file.fd));
      // A failure is thrown by the next wait for `syncing`, and must not count as unhandled until then.
      syncing.catch(() => undefined);
      unsynced = 0;
    }
  } catch (error) {
    // The caller closes the file next. A sync that is still queued would then reach the next file with this descriptor.
    await syncing?.catch(() => undefined);
    throw error;
  }
  await syncing;
}

/**
 * Joins small chunks into larger ones. Each result is only valid until the next one is requested, and the source may
 * reuse its own chunks in the same way.
 */
export async function* joinChunks(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const joined = Buffer.allocUnsafeSlow(WRITE_BYTES);
  let length = 0;
  for await (const chunk of chunks) {
    if (length > 0 && length + chunk.length > WRITE_BYTES) {
      yield joined.subarray(0, length);
      length = 0;
    }
    if (chunk.length >= WRITE_BYTES) yield chunk;
    else {
      joined.set(chunk, length);
      length += chunk.length;
    }
  }
  if (length > 0) yield joined.subarray(0, length);
}

function wrapWriteError<T>(path: string, work: Promise<T>): Promise<T> {
  return work.catch((error: unknown) => {
    throw createWriteError(path, error);
  });
}

function createWriteError(path: string, cause: unknown): Error {
  return new EnvironmentError("snap_write", `cannot write ${path}: ${getErrorMessage(cause)}`, {
    advice: "check the free space and the directory's permissions",
    cause,
  });
}
