/**
 * Follows a file of access keys. An unusable certificate leaves the old one in use (`reloading.ts`), but an operator who
 * removes a key expects it to stop working, whatever else is wrong with the file.
 */
import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import type { Logger } from "pino";
import { getErrorCode, getErrorMessage } from "#lib/errors.ts";
import { type Reloading, readPkiFile } from "./reloading.ts";

/** The keys outlive their file by this long, because an editor or Kubernetes may be about to put a new one in its place. */
const REPLACEMENT_MS = 1000;
/** These errors say nothing about the file, and a flood of connections can cause them. */
const SHORTAGES = new Set(["EMFILE", "ENFILE", "ENOMEM"]);

/** Returns the keys of the valid lines, and passes the error of each other line to `onInvalid`. */
export type ParseKeys<Key> = (content: Buffer, onInvalid?: (error: Error) => void) => readonly Key[];

/**
 * Returns a getter for the keys that the file has now. Each problem is logged once.
 * @param parse Throws for an invalid line if it gets no `onInvalid`.
 * @throws EnvironmentError if the file is unreadable or invalid at the start.
 */
export function loadKeysWithReload<Key>(
  path: string,
  parse: ParseKeys<Key>,
  logger: Logger,
): Reloading<readonly Key[]> {
  let content: Buffer | undefined = readPkiFile("key", path);
  let keys = parse(content);
  let expiresAtMs: number | undefined;

  const handleUnreadable = (error: unknown): void => {
    if (content === undefined || SHORTAGES.has(getErrorCode(error))) return;
    expiresAtMs ??= performance.now() + REPLACEMENT_MS - measureUnchangedMs(path);
    if (performance.now() < expiresAtMs) return;
    content = undefined;
    keys = [];
    logger.error(
      { file: path, error: getErrorMessage(error) },
      "cannot read the key file, so none of its keys is valid",
    );
  };

  const parseValidLines = (found: Buffer): readonly Key[] => {
    let problem: unknown;
    let valid: readonly Key[] = [];
    try {
      valid = parse(found, (error) => (problem ??= error));
    } catch (error) {
      problem = error;
    }
    const fields = { file: path, keys: valid.length };
    if (problem === undefined) logger.info(fields, "the key file has changed; new requests use it");
    else
      logger.error(
        { ...fields, error: getErrorMessage(problem) },
        "only the valid lines of the key file are in use; correct it, or the next start will fail",
      );
    return valid;
  };

  return () => {
    let found: Buffer;
    try {
      found = readFileSync(path);
    } catch (error) {
      handleUnreadable(error);
      return keys;
    }
    expiresAtMs = undefined;
    if (content?.equals(found) !== true) keys = parseValidLines(found);
    content = found;
    return keys;
  };
}

/**
 * Returns how long the file has been unreadable at least. We only look when a request comes, which may be days after the
 * deletion, and that request must not get through. Deleting changes the folder, and `chmod` changes the file.
 */
function measureUnchangedMs(path: string): number {
  const changedAtMs = [path, dirname(path)].map((each) => {
    try {
      return statSync(each).ctimeMs;
    } catch {
      return 0;
    }
  });
  return Math.max(0, Date.now() - Math.max(...changedAtMs));
}
