/**
 * Detects whether a data directory is a member's or a proxy's. Source: etcd `server/etcdmain/etcd.go`
 * (identifyDataDirOrDie).
 */

import { readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Logger } from "pino";
import { EnvironmentError, getErrorMessage } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { MSG } from "#lib/log/log-messages.ts";

export type DataDirKind = "empty" | "member" | "proxy";

/** The expected entries. `fixtures` holds self-signed certificates. `moveDataAside` adds folders named `aside-…`. */
const KNOWN: ReadonlySet<string> = new Set([
  "member",
  "proxy",
  "fixtures",
  "discovery-registration",
  "agent",
]);
const PERMISSIONS = 0o700;

/**
 * Creates the directory if needed, and detects its kind.
 * @throws EnvironmentError data_dir if it is unusable, or holds both a member's and a proxy's data.
 */
export function openDataDir(dataDir: string, logger: Logger): DataDirKind {
  const names = listOrCreate(dataDir, logger);
  for (const filename of names.filter((name) => !KNOWN.has(name) && !name.startsWith("aside-")))
    logger.warn({ filename, "data-dir": dataDir }, "found invalid file under data directory");
  const member = names.includes("member");
  const proxy = names.includes("proxy");
  if (member && proxy) {
    throw new EnvironmentError("data_dir", "invalid datadir; both member and proxy directories exist", {
      advice: `move one of ${dataDir}/member and ${dataDir}/proxy away`,
    });
  }
  const kind = member ? "member" : proxy ? "proxy" : "empty";
  if (kind !== "empty") logger.info({ "data-dir": dataDir, "dir-type": kind }, MSG.alreadyInitialized);
  return kind;
}

/**
 * Removes the `proxy` folder, so that a former proxy can become a member. The folder only caches peer URLs.
 * @throws EnvironmentError data_dir
 */
export function removeProxyFolder(dataDir: string): void {
  try {
    rmSync(join(dataDir, "proxy"), { recursive: true, force: true });
  } catch (error) {
    throw dataDirAccessError(error);
  }
}

/** Wraps a file system error as EnvironmentError data_dir. */
export function dataDirAccessError(cause: unknown): EnvironmentError {
  return new EnvironmentError(
    "data_dir",
    `cannot access data directory: ${getErrorMessage(cause)} (--data-dir)`,
    {
      cause,
    },
  );
}

function listOrCreate(dataDir: string, logger: Logger): readonly string[] {
  try {
    makeDirectory(dataDir, PERMISSIONS);
    const mode = statSync(dataDir).mode & 0o777;
    if (mode !== PERMISSIONS) {
      logger.warn(
        {
          error:
            `directory "${dataDir}" exist, but the permission is "${mode.toString(8)}". The recommended permission is ` +
            `"${PERMISSIONS.toString(8)}" to prevent possible unprivileged access to the data`,
        },
        "check file permission",
      );
    }
    return readdirSync(dataDir);
  } catch (error) {
    throw dataDirAccessError(error);
  }
}
