/**
 * Writes certificates and keys durably, with safe permissions and without accidental overwrites. Root may use these
 * functions in another user's folder, where they throw RefusedError foreign_link instead of following that user's link.
 */

import { randomUUID } from "node:crypto";
import { existsSync, fchmodSync, fchownSync, fstatSync, type Stats, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { EnvironmentError, getErrorCode, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { checkLinks, withPinnedFolder } from "#lib/files/foreign-files.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { syncPath } from "#lib/files/sync-directory.ts";
import { replaceFileSync } from "#lib/files/write-file.ts";

export const KEY_MODE = 0o600;
export const CERTIFICATE_MODE = 0o644;

/**
 * Writes a file that must not exist yet, and creates its folder if necessary.
 * @throws RefusedError file_exists; EnvironmentError certificate_unwritable
 */
export function writeNewFile(path: string, content: string | Uint8Array, mode: number): void {
  changeFolder(path, (pinned) => {
    try {
      writeFileSync(pinned, content, { mode, flag: "wx", flush: true });
    } catch (error) {
      if (getErrorCode(error) === "EEXIST")
        checkFileAbsent(path, "choose another --name, or remove the file", error);
      throw error;
    }
    syncPath(dirname(pinned));
  });
}

/** Checks that nothing exists at `path`. @throws RefusedError file_exists */
export function checkFileAbsent(path: string, advice: string, cause?: unknown): void {
  if (!existsSync(path)) return;
  throw new RefusedError("file_exists", `${path} already exists`, { advice, cause });
}

/**
 * Atomically creates or replaces a file. An existing file keeps its owner and mode, so that a renewal by root does not
 * lock an application out.
 * @throws EnvironmentError certificate_unwritable
 */
export function replaceFile(path: string, content: string | Uint8Array, newMode = CERTIFICATE_MODE): void {
  changeFolder(path, (pinned) =>
    writeAtomically(pinned, content, newMode, statSync(pinned, { throwIfNoEntry: false })),
  );
}

/**
 * Atomically creates or replaces a file that only its owner can read, and creates its folder if necessary.
 * @throws EnvironmentError certificate_unwritable
 */
export function writePrivateFile(path: string, content: string | Uint8Array): void {
  changeFolder(path, (pinned) => writeAtomically(pinned, content, KEY_MODE));
}

/** Creates the file's folder if necessary, and makes the change in it. */
function changeFolder(path: string, change: (pinnedPath: string) => void): void {
  try {
    checkLinks(dirname(path));
    makeDirectory(dirname(path));
    withPinnedFolder(path, change);
  } catch (error) {
    if (error instanceof RefusedError) throw error;
    throw new EnvironmentError("certificate_unwritable", `cannot write ${path}: ${getErrorMessage(error)}`, {
      advice: "check the free space and the directory's permissions",
      cause: error,
    });
  }
}

function writeAtomically(path: string, content: string | Uint8Array, mode: number, before?: Stats): void {
  const write = (descriptor: number): void => {
    // Use the descriptor, because the folder's owner could replace the temporary file with a link.
    if (before !== undefined) {
      const { uid, gid } = fstatSync(descriptor);
      if (uid !== before.uid || gid !== before.gid) fchownSync(descriptor, before.uid, before.gid);
      fchmodSync(descriptor, before.mode & 0o666);
    }
    writeFileSync(descriptor, content);
  };
  replaceFileSync(path, write, {
    mode: before === undefined ? mode : KEY_MODE,
    temporary: `${path}.${randomUUID()}`,
  });
}
