/** Explains data that belongs to another user, as it does after root has restored or copied it. */
import { closeSync, mkdtempSync, openSync, readdirSync, realpathSync, rmdirSync, statSync } from "node:fs";
import { userInfo } from "node:os";
import { basename, join, resolve, sep } from "node:path";
import { EnvironmentError, getErrorCode } from "../errors.ts";
import { quoteForShell } from "../quote-for-shell.ts";
import { listFilesWithSuffix } from "./list-files-with-suffix.ts";

/**
 * Checks that this process can use the paths that belong to another user. It tries each one, because groups, ACLs and
 * capabilities may grant access. Call it before taking any lock, because closing a file releases the locks on it.
 * @param root The directory to advise `chown` for.
 * @param paths Folders to read and files to write, parents first. Missing ones are skipped.
 * @throws EnvironmentError data_dir
 */
export function checkOwner(root: string, paths: readonly string[]): void {
  for (const path of paths)
    tryAccess(root, path, (isFolder) => (isFolder ? readdirSync(path) : closeSync(openSync(path, "r+"))));
}

/** Like `checkOwner`, for a folder in which this process must create files. */
export function checkOwnerForWriting(root: string): void {
  tryAccess(root, root, () => rmdirSync(mkdtempSync(join(root, ".access-"))));
}

/** Lists the paths in a folder whose names match. A folder that cannot be read has none. */
export function listMatchingPaths(folder: string, pattern: RegExp): readonly string[] {
  const paths = listFilesWithSuffix("", folder).toSorted();
  return paths.filter((path) => pattern.test(basename(path)));
}

function tryAccess(root: string, path: string, use: (isFolder: boolean) => unknown): void {
  const uid = process.geteuid?.();
  let owner: number | undefined;
  try {
    const stats = statSync(path);
    owner = stats.uid;
    if (owner !== uid) use(stats.isDirectory());
  } catch (cause) {
    // Leave other failures to the code that uses the path, because `chown` would not cure them.
    if (owner === undefined || uid === undefined || getErrorCode(cause) !== "EACCES") return;
    const user = findUserName() ?? `${uid}`;
    const ownerName = owner === 0 ? "root" : `user ${owner}`;
    throw new EnvironmentError(
      "data_dir",
      `cannot access data directory: ${resolve(path)} belongs to ${ownerName}, but this process runs as ${user}`,
      { advice: adviseChown(user, root, path), cause },
    );
  }
}

/**
 * Names the real location, because `chown -R` follows no links. The advice is conditional, because the directory may be
 * a shared one such as /var/lib, and this process may not be able to look inside.
 */
function adviseChown(user: string, root: string, path: string): string {
  const realRoot = realpathSync(root);
  const realPath = realpathSync(path);
  const quotedTarget = quoteForShell(realPath.startsWith(realRoot + sep) ? realRoot : realPath);
  return (
    `if nothing else uses ${quotedTarget}, run \`sudo chown -R ${quoteForShell(user)} ${quotedTarget}\` and start again; ` +
    "otherwise, give the data a directory of its own"
  );
}

/** Returns undefined if the user has no entry in /etc/passwd, which is common in containers. */
function findUserName(): string | undefined {
  try {
    return userInfo().username;
  } catch {
    return undefined;
  }
}
