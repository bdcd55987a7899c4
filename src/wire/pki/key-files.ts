/** Writes certificates and keys durably, with safe permissions and without accidental overwrites. */
import { chmodSync, chownSync, existsSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { EnvironmentError, getErrorCode, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { syncPath } from "#lib/files/sync-directory.ts";

export const KEY_MODE = 0o600;
export const CERTIFICATE_MODE = 0o644;

/**
 * Writes a file that must not exist yet, and creates its folder if necessary.
 * @throws RefusedError file_exists; EnvironmentError certificate_unwritable
 */
export function writeNewFile(path: string, content: string | Uint8Array, mode: number): void {
  try {
    makeDirectory(dirname(path));
    writeFileSync(path, content, { mode, flag: "wx", flush: true });
    syncPath(dirname(path));
  } catch (error) {
    // EEXIST can also mean that the folder is a file.
    if (getErrorCode(error) === "EEXIST")
      checkFileAbsent(path, "choose another --name, or remove the file", error);
    throw unwritableError(path, error);
  }
}

/** Checks that nothing exists at `path`. @throws RefusedError file_exists */
export function checkFileAbsent(path: string, advice: string, cause?: unknown): void {
  if (!existsSync(path)) return;
  throw new RefusedError("file_exists", `${path} already exists`, { advice, cause });
}

/** Replaces a file atomically, and keeps its owner and mode. @throws EnvironmentError certificate_unwritable */
export function replaceFile(path: string, content: string | Uint8Array): void {
  writePrivateFile(path, content, (temporary) => {
    const { uid, gid, mode } = statSync(path);
    const created = statSync(temporary);
    if (created.uid !== uid || created.gid !== gid) chownSync(temporary, uid, gid);
    chmodSync(temporary, mode);
  });
}

/**
 * Atomically creates or replaces a file that only its owner can read, and creates its folder if necessary.
 * @param adjust Called with the temporary file before it is renamed.
 * @throws EnvironmentError certificate_unwritable
 */
export function writePrivateFile(
  path: string,
  content: string | Uint8Array,
  adjust?: (temporary: string) => void,
): void {
  const temporary = `${path}.new`;
  try {
    makeDirectory(dirname(path));
    rmSync(temporary, { force: true });
    writeFileSync(temporary, content, { mode: KEY_MODE, flag: "wx", flush: true });
    adjust?.(temporary);
    renameSync(temporary, path);
    syncPath(dirname(path));
  } catch (error) {
    throw unwritableError(path, error);
  }
}

function unwritableError(path: string, error: unknown): EnvironmentError {
  return new EnvironmentError("certificate_unwritable", `cannot write ${path}: ${getErrorMessage(error)}`, {
    cause: error,
  });
}
