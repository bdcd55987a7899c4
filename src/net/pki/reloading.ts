/**
 * A value built from files and rebuilt when they change. Every access compares the files' contents. Unlike watching
 * inodes, this detects renames, symlink swaps (Kubernetes secrets) and writes in place, and it never lags behind. A
 * check costs about 50 µs, against a millisecond for a handshake.
 */
import { readFileSync } from "node:fs";
import type { Logger } from "pino";
import { EnvironmentError, getErrorMessage, RefusedError } from "#lib/errors.ts";
import { readForeignFile } from "#lib/files/foreign-files.ts";

/** Returns the same object until the files change. Unusable files are logged once, and the old value stays. */
export type Reloading<T> = () => T;

type FileKind = "certificate" | "key";

/**
 * Builds a value from files, and returns a getter that rebuilds it whenever the files have changed.
 * @param make Builds the value. If a file is unusable, it throws an EnvironmentError that names the file.
 * @throws EnvironmentError if the files are unreadable or unusable at the start.
 */
export function loadWithReload<T>(
  paths: readonly string[],
  make: (contents: readonly Buffer[]) => T,
  logger: Logger | undefined,
): Reloading<T> {
  const read = (): Buffer[] => paths.map(readCertificateFile);
  let contents = read();
  let value = make(contents);
  let lastProblem = "";
  return () => {
    try {
      const found = read();
      if (found.every((content, at) => contents[at]?.equals(content) === true)) return value;
      // Only usable contents are remembered, so a certificate that arrives before its key is retried.
      value = make(found);
      contents = found;
      lastProblem = "";
      logger?.info({ files: paths }, "certificate files changed; new connections use them");
    } catch (error) {
      const problem = getErrorMessage(error);
      if (problem !== lastProblem) {
        logger?.error(
          { error: problem },
          "changed certificate files cannot be used; the old ones stay in use",
        );
      }
      lastProblem = problem;
    }
    return value;
  };
}

/** @throws EnvironmentError certificate_unreadable */
export function readCertificateFile(path: string): Buffer {
  return readPkiFile("certificate", path);
}

/** @throws EnvironmentError certificate_unreadable or key_unreadable */
export function readPkiFile(kind: FileKind, path: string): Buffer {
  return withReadError(kind, () => readFileSync(path));
}

/** Like `readPkiFile`, for a command that root may run in another user's folder. @throws RefusedError foreign_link */
export function readForeignPkiFile(kind: FileKind, path: string): Buffer {
  return withReadError(kind, () => readForeignFile(path).content);
}

function withReadError(kind: FileKind, read: () => Buffer): Buffer {
  try {
    return read();
  } catch (error) {
    if (error instanceof RefusedError) throw error;
    const message = `cannot read a ${kind} file: ${getErrorMessage(error)}`;
    throw new EnvironmentError(`${kind}_unreadable`, message, { cause: error });
  }
}

/** Creates the error for a file with invalid content. */
export function unusableFileError(path: string, problem: string, cause?: unknown): EnvironmentError {
  return new EnvironmentError("certificate_unusable", `${path}: ${problem}`, { cause });
}
