/**
 * Turns on Node's cache of compiled code. Whoever can write to the cache can plant code, so only the installation's
 * owner, root or the current user may be able to.
 */
import { accessSync, constants, existsSync, lstatSync, mkdirSync, realpathSync } from "node:fs";
import { enableCompileCache } from "node:module";
import { dirname, isAbsolute, join } from "node:path";

const WRITABLE_BY_OTHERS = 0o022;
const STICKY = 0o1000;

/** Uses the installation's cache if it serves this user, and otherwise one in the user's own cache folder. */
export function useCompileCache(installation: string): void {
  const shared = join(installation, ".cache/compile");
  // Node writes files that only their owner can read. `deploy/fill-compile-cache` opens them up, and leaves this mark.
  const isFilled = existsSync(join(shared, `filled-${process.version}`));
  const umask = process.umask(WRITABLE_BY_OTHERS);
  try {
    if ((isFilled || isWritable(installation)) && enable(shared)) return;
    const own = openOwnFolder(process.env);
    if (own !== undefined) enable(own);
  } finally {
    process.umask(umask);
  }
}

/** A portable cache is the same for all users, so a service can read the one that root has filled. */
function enable(directory: string): boolean {
  return enableCompileCache({ directory, portable: true }).directory !== undefined;
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * Creates a folder inside the user's cache folder, and returns it unless another user could change its contents. It does
 * not create `~/.cache`, because a service's home is often its data directory, which a restore expects to be empty.
 */
export function openOwnFolder({
  CACHE_DIRECTORY,
  XDG_CACHE_HOME,
  HOME = "",
}: NodeJS.ProcessEnv): string | undefined {
  // systemd sets the first variable for a unit with `CacheDirectory=`.
  const base = CACHE_DIRECTORY?.split(":")[0] || XDG_CACHE_HOME || join(HOME, ".cache");
  if (!isAbsolute(base)) return undefined;
  try {
    const folder = join(realpathSync(base), "quorate");
    if (!isProtected(dirname(folder))) return undefined;
    if (!existsSync(folder)) mkdirSync(folder, { mode: 0o700 });
    const stats = lstatSync(folder);
    const isPrivate = stats.isDirectory() && stats.uid === process.geteuid?.() && (stats.mode & 0o077) === 0;
    return isPrivate ? folder : undefined;
  } catch {
    // Without a cache, quorate only starts more slowly.
    return undefined;
  }
}

/**
 * Whether only root and this user can change what is in a folder, or put another folder in its place.
 * @param isAncestor Such a folder may be like /tmp, where others can add entries but cannot replace ours.
 */
function isProtected(folder: string, isAncestor = false): boolean {
  const { uid, mode } = lstatSync(folder);
  if (uid !== 0 && uid !== process.geteuid?.()) return false;
  if ((mode & WRITABLE_BY_OTHERS) !== 0 && !(isAncestor && (mode & STICKY) !== 0)) return false;
  return folder === dirname(folder) || isProtected(dirname(folder), true);
}
