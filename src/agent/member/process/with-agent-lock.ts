/** Keeps a second agent away from a data directory. */

import { lockFile } from "#etcd/data-dir/data-dir-lock.ts";
import { EnvironmentError, hasCode } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import type { Logger } from "#lib/log/logger.ts";
import { getAgentFolder, getAgentLockPath } from "../data/agent-folder.ts";
import { stopOrphan } from "./orphan.ts";

/**
 * Takes the agent's lock, stops any member that an earlier agent has left behind, and then runs `work`.
 * @throws EnvironmentError data_dir_in_use
 */
export async function withAgentLock<T>(dataDir: string, logger: Logger, work: () => Promise<T>): Promise<T> {
  const lock = tryLock(dataDir, logger);
  try {
    if (lock !== undefined) await stopOrphan(getAgentFolder(dataDir), logger);
    return await work();
  } finally {
    lock?.close();
  }
}

function tryLock(dataDir: string, logger: Logger): { close(): void } | undefined {
  const folder = getAgentFolder(dataDir);
  try {
    makeDirectory(folder);
    return lockFile(dataDir, getAgentLockPath(dataDir));
  } catch (cause) {
    if (hasCode(cause, "data_dir_in_use")) {
      throw new EnvironmentError(
        "data_dir_in_use",
        `the data directory ${dataDir} is in use by another \`quorate join\``,
        {
          advice: "stop that process, or choose another directory (--data-dir)",
          cause,
        },
      );
    }
    // A full disk may have no room for the folder. The member must start anyway, and it locks its own files.
    logger.warn("cannot lock the data directory against a second agent", { error: cause });
    return undefined;
  }
}
