/** Locks the data directory of a stopped member for commands that work on its files. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { RefusedError } from "#lib/errors.ts";
import { lockDataDir } from "#node/storage/snap/data-dir-lock.ts";

export interface Directories {
  readonly dataDir: string;
  /** Empty if the log is in the data directory. */
  readonly walDir: string;
}

/**
 * @param work Receives the path of `member/snap` and runs under the lock.
 * @throws RefusedError no_database; EnvironmentError data_dir_in_use
 */
export async function withStoppedMember<T>(
  { dataDir, walDir }: Directories,
  work: (folder: string) => Promise<T>,
): Promise<T> {
  const folder = join(dataDir, "member/snap");
  if (!existsSync(folder))
    throw new RefusedError(
      "no_database",
      `${folder} does not exist: set --data-dir to a member's data directory`,
    );
  const lock = lockDataDir(dataDir, walDir === "" ? undefined : walDir);
  try {
    return await work(folder);
  } finally {
    lock.release();
  }
}
