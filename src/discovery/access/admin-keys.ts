/** Opens the admin keys: the file of `--admin-key`, or else the one that the service generates in its data directory. */

import { existsSync, statSync } from "node:fs";
import { dirname } from "node:path";
import type { Logger } from "pino";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { writePrivateFile } from "#net/pki/key-files.ts";
import { generateKey, KeyFile } from "./key-file.ts";

export interface AdminKeyOptions {
  /** Without this file, the admin API is off. */
  readonly adminKeyFile?: string | undefined;
  /** Creates `adminKeyFile` with one key if the file is missing. */
  readonly generatesAdminKey?: boolean;
  /**
   * Turns the admin API off if the file cannot be created or used, instead of failing. Clusters need the service's names
   * more than its operator needs a key, and a disk may be full, or read-only if the registry is in etcd.
   */
  readonly mayLackAdminKey?: boolean;
  /** Whether the registry is in etcd, where other front ends may share it. */
  readonly sharesRegistry?: boolean;
}

export const OWN_KEY_ONLY =
  "a generated admin key only works at its own front end, so give all front ends the same --admin-key";

/** @throws EnvironmentError if the file is unwritable, unreadable or invalid; RefusedError foreign_link. */
export function openAdminKeys(options: AdminKeyOptions, logger: Logger): KeyFile | undefined {
  const { adminKeyFile: file, generatesAdminKey, mayLackAdminKey, sharesRegistry } = options;
  if (file === undefined) return undefined;
  try {
    if (mayLackAdminKey && sharesRegistry) checkOwners([dirname(file), file]);
    if (generatesAdminKey && !existsSync(file)) {
      writePrivateFile(file, `admin ${generateKey()}\n`);
      logger.info({ file, note: sharesRegistry ? OWN_KEY_ONLY : undefined }, MSG.adminKeyGenerated);
    }
    return new KeyFile(file, logger);
  } catch (error) {
    if (!mayLackAdminKey || !(error instanceof EnvironmentError || error instanceof RefusedError))
      throw error;
    logger.warn(
      { error: error.problem },
      "the service has no admin key, so the admin API and the console are off; correct the error and restart, " +
        "or set --data-dir or --admin-key",
    );
    return undefined;
  }
}

/**
 * A front end needs no data directory otherwise, so it may run in a folder such as /tmp. Another user could put a key
 * there, and would then control a registry that they cannot read.
 */
function checkOwners(paths: readonly string[]): void {
  const foreign = paths.find(
    (path) => existsSync(path) && ![0, process.getuid?.()].includes(statSync(path).uid),
  );
  if (foreign !== undefined) throw new EnvironmentError("key_unusable", `${foreign} belongs to another user`);
}
