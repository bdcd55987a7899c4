/**
 * A value made of files, made again when they change. The files are compared by content, and looked at whenever the
 * value is asked for: this sees a rename, a symlink swap (as Kubernetes updates secrets) and a write in place alike,
 * where watching inodes does not, and no connection begins with a certificate that was replaced before it. A look costs
 * some 50 µs, a handshake a millisecond.
 */
import { readFileSync } from "node:fs";
import { EnvironmentError, messageOf } from "../../lib/errors.ts";
import type { Logger } from "../../lib/logger.ts";

export interface Reloading<T> {
  /** The same object until the files change. What cannot be used is logged once, and the old value stays. */
  (): T;
}

/**
 * @param make Throws an EnvironmentError that names the file.
 * @throws EnvironmentError when the files cannot be read, or used, now.
 */
export function reloading<T>(
  paths: readonly string[],
  make: (contents: readonly Buffer[]) => T,
  logger: Logger,
): Reloading<T> {
  const read = (): Buffer[] => paths.map(readCertificateFile);
  let contents = read();
  let value = make(contents);
  let lastProblem = "";
  return () => {
    try {
      const found = read();
      if (found.every((content, at) => contents[at]?.equals(content) === true)) return value;
      // Remember only what works: a certificate that arrives before its key is tried again with it.
      value = make(found);
      contents = found;
      lastProblem = "";
      logger.info("certificate files changed; new connections use them", { files: paths });
    } catch (error) {
      const problem = messageOf(error);
      if (problem !== lastProblem) {
        logger.error("changed certificate files cannot be used; the old ones stay in use", {
          error: problem,
        });
      }
      lastProblem = problem;
    }
    return value;
  };
}

/** @throws EnvironmentError certificate_unreadable */
export function readCertificateFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new EnvironmentError(
      "certificate_unreadable",
      `cannot read a certificate file: ${messageOf(error)}`,
      {
        cause: error,
      },
    );
  }
}

/** A file that holds something else than it should. */
export function unusable(path: string, what: string, cause?: unknown): EnvironmentError {
  return new EnvironmentError("certificate_unusable", `${path}: ${what}`, { cause });
}
