/** Guards the directories of the commands that work on the files of a stopped member. */
import { existsSync, lstatSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { lockDataDir } from "#etcd-core/data-dir/data-dir-lock.ts";
import { type DataLocation, getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { RefusedError } from "#lib/errors.ts";
import { listMatchingPaths } from "#lib/files/check-owner.ts";
import { checkLinks } from "#lib/files/foreign-files.ts";

/**
 * Locks a member's data directory, which fails if the member is running, and runs `work`.
 * @param work Receives the path of `member/snap`.
 * @throws RefusedError no_database, foreign_link; EnvironmentError data_dir_in_use
 */
export async function withStoppedMember<T>(
  { dataDir, walDir }: DataLocation,
  work: (folder: string) => Promise<T>,
): Promise<T> {
  const folder = join(dataDir, "member/snap");
  if (!existsSync(folder))
    throw new RefusedError(
      "no_database",
      `${folder} does not exist: set --data-dir to a member's data directory`,
    );
  const { member, wal } = getDataPaths({ dataDir, walDir });
  const entries = [member, folder, wal].flatMap((each) => listMatchingPaths(each, /./));
  for (const path of [`${resolve(wal)}.lock`, ...entries]) checkLinks(path);
  using _lock = lockDataDir(dataDir, walDir === "" ? undefined : walDir);
  return await work(folder);
}

/**
 * Checks that a directory that a command is about to fill is empty or missing.
 * @param ignored Entries that do not count.
 * @throws RefusedError dir_used, with etcdutl's message.
 */
export function checkDirectoryIsEmpty(
  flag: string,
  directory: string,
  ignored: readonly string[] = [],
): void {
  // Callers build paths with `join`, for which `missing/../used` is `used`, although the kernel finds nothing there.
  const path = resolve(directory);
  checkLinks(path);
  try {
    // A dangling link is not missing: it may lead to a volume that is not mounted.
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
    if (readdirSync(path).every((name) => ignored.includes(name))) return;
  } catch {
    // The message below covers this case.
  }
  throw new RefusedError("dir_used", `${flag} ${JSON.stringify(directory)} not empty or could not be read`);
}
