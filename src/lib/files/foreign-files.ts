/**
 * Lets root work in a folder that belongs to a weaker user, such as an application or the member's user. That user can
 * put a symbolic link there at any moment, and so make root read or replace a file that the user cannot reach. For any
 * user but root, these functions follow links as usual.
 */
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  lstatSync,
  openSync,
  readFileSync,
  readlinkSync,
} from "node:fs";
import { basename, dirname, isAbsolute, join } from "node:path";
import { EnvironmentError, RefusedError } from "../errors.ts";
import { quoteForShell } from "../quote-for-shell.ts";

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** Linux gives up after as many links. */
const LINKS_MAX = 40;
/** On Linux, a path in this folder leads to an open file, even after its name has been given to another. */
const DESCRIPTORS = "/proc/self/fd";
/** Without O_NONBLOCK, opening a named pipe would wait for a writer. */
const READ_FLAGS = constants.O_RDONLY | constants.O_NONBLOCK;

const isRoot = (): boolean => process.geteuid?.() === 0;

/**
 * Checks that each link in a path belongs to root, or leads to a file of the link's own user, as systemd-tmpfiles does.
 * The path may change right afterwards, so prefer the functions below.
 * @throws RefusedError foreign_link
 */
export function checkLinks(path: string): void {
  if (isRoot()) resolveLinks(path);
}

/**
 * Reads a regular file, with the check of `checkLinks`.
 * @throws RefusedError foreign_link; EnvironmentError file_unreadable, or a system error.
 */
export function readForeignFile(path: string): Owner & { readonly content: Buffer } {
  const descriptor = isRoot() ? openChecked(path, READ_FLAGS) : openSync(path, READ_FLAGS);
  try {
    const stats = fstatSync(descriptor);
    if (!stats.isFile()) throw new EnvironmentError("file_unreadable", `${path} is not a regular file`);
    return { uid: stats.uid, gid: stats.gid, content: readFileSync(descriptor) };
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Checks the links that lead to a file's folder, and calls `use` with a path for the file that stays in that folder.
 * @param use Must be synchronous, and must not write through a link at the file's own name.
 * @throws RefusedError foreign_link, a system error, or the error of `use`.
 */
export function withPinnedFolder(path: string, use: (pinnedPath: string) => void): void {
  if (!isRoot()) return use(path);
  const descriptor = openChecked(dirname(path), constants.O_RDONLY | constants.O_DIRECTORY);
  const folder = toPinnedPath(descriptor) ?? dirname(path);
  try {
    use(join(folder, basename(path)));
  } catch (error) {
    if (error instanceof Error) error.message = error.message.replaceAll(folder, dirname(path));
    throw error;
  } finally {
    closeSync(descriptor);
  }
}

/**
 * Opens a file with no more than a user's permissions, and returns a path that leads to it until this process ends. Use
 * it for a path that this user has chosen.
 * @throws a system error, such as EACCES.
 */
export function pinFileAsUser(path: string, { uid, gid }: Owner): string {
  if (!isRoot() || uid === 0) return path;
  const own = { gid: process.getegid?.() ?? 0, groups: process.getgroups?.() ?? [] };
  let descriptor: number;
  try {
    adoptGroups({ uid, gid });
    process.seteuid?.(uid);
    descriptor = openSync(path, READ_FLAGS);
  } finally {
    process.seteuid?.(0);
    process.setegid?.(own.gid);
    process.setgroups?.(own.groups);
  }
  return toPinnedPath(descriptor) ?? path;
}

function adoptGroups({ uid, gid }: Owner): void {
  process.setegid?.(gid);
  try {
    // Node documents this function, but its types lack it.
    (process as unknown as { initgroups(user: number, group: number): void }).initgroups(uid, gid);
  } catch {
    // The user has no entry in /etc/passwd, which is common in containers.
    process.setgroups?.([gid]);
  }
}

/** Opens a path, and then asks the kernel whether the open file is the one that was checked. */
function openChecked(path: string, flags: number): number {
  const real = resolveLinks(path);
  const descriptor = openSync(path, flags);
  const pinned = toPinnedPath(descriptor);
  // A file that another process has just replaced is still the one that had this name.
  if (pinned === undefined || [real, `${real} (deleted)`].includes(readlinkSync(pinned))) return descriptor;
  closeSync(descriptor);
  throw new RefusedError("foreign_link", `${path} was moved while this command opened it`, {
    advice: "check who can write to its directories, and run the command again",
  });
}

function toPinnedPath(descriptor: number): string | undefined {
  return existsSync(DESCRIPTORS) ? `${DESCRIPTORS}/${descriptor}` : undefined;
}

/** Like `realpath`, but with the check of `checkLinks`, and the path need not exist. */
function resolveLinks(path: string, from?: string, followed = { count: 0 }): string {
  let real = isAbsolute(path) ? "/" : (from ?? process.cwd());
  for (const name of path.split("/")) {
    const next = join(real, name);
    const link = tryLstat(next);
    if (link?.isSymbolicLink() !== true) {
      real = next;
      continue;
    }
    followed.count += 1;
    if (followed.count > LINKS_MAX) throw new RefusedError("foreign_link", `${next} is in a loop of links`);
    real = resolveLinks(readlinkSync(next), real, followed);
    if (link.uid === 0 || link.uid === tryLstat(real)?.uid) continue;
    throw new RefusedError(
      "foreign_link",
      `${next} is a link that user ${link.uid} has made to ${real}, which is not that user's, so root does not follow it`,
      { advice: `remove the link, or if you want it there, run \`chown -h root ${quoteForShell(next)}\`` },
    );
  }
  return real;
}

/** Leaves every failure to the code that uses the path. */
function tryLstat(path: string) {
  try {
    return lstatSync(path);
  } catch {
    return undefined;
  }
}
