/**
 * Finds out whether `moveDataAside` and `installStaged` would work, and whether a new member could create its log. It
 * moves no data, so the member may be running.
 */
import { access, constants, mkdir, mkdtemp, rename, rmdir } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import { EnvironmentError, getErrorCode } from "#lib/errors.ts";
import { getAgentFolder } from "./member/data/agent-folder.ts";
import { type DataLocation, findExistingFolder } from "./member/data/data-location.ts";
import { explainDiskError } from "./member/data/disk-errors.ts";

const PROBE = "probe-";
/** `rmdir` fails with these codes only after every other check has passed, or if there is no folder to move. */
const HARMLESS = ["ENOTEMPTY", "EEXIST", "ENOENT", "ENOTDIR"];

/**
 * Every call is asynchronous, so that a hung disk does not block the agent.
 * @param location Has absolute paths.
 * @throws EnvironmentError data_dir
 */
export async function tryMoves(location: DataLocation): Promise<void> {
  const { dataDir } = location;
  const { member, snapshots, wal } = getDataPaths(location);
  const isSeparate = !resolve(wal).startsWith(member + sep);
  try {
    await tryStaging(getAgentFolder(dataDir), dataDir);
    if (isSeparate) await rmdir(await mkdtemp(join(findExistingFolder(dirname(wal)), PROBE)));
    // A disk that is mounted inside `member` would move along, and the next boot would mount it over the new data.
    for (const folder of [member, snapshots, wal]) await tryRemoving(folder, folder === wal && isSeparate);
    for (const path of [member, join(member, "lock"), `${wal}.lock`])
      await access(path, constants.W_OK).catch(ignoreHarmless);
  } catch (error) {
    throw explainDiskError("move the member's data", error);
  }
}

/** Moves an empty folder along the way that staged data takes. */
async function tryStaging(from: string, to: string): Promise<void> {
  // The data directory exists already. `makeDirectory` would block the agent on a disk that hangs.
  await mkdir(from, { mode: 0o700 }).catch((error: unknown) => {
    if (getErrorCode(error) !== "EEXIST") throw error;
  });
  const probe = await mkdtemp(join(from, PROBE));
  const moved = join(to, basename(probe));
  try {
    await rename(probe, moved);
  } catch (error) {
    await rmdir(probe);
    throw getErrorCode(error) === "EXDEV" ? createMountError(from, false) : error;
  }
  await rmdir(moved);
}

/**
 * The system makes the same checks for removing a folder as for renaming it, but `rmdir` cannot remove a folder with
 * data. If the folder is empty, the member creates it again.
 */
async function tryRemoving(folder: string, isWalDir: boolean): Promise<void> {
  try {
    await rmdir(folder);
  } catch (error) {
    if (getErrorCode(error) === "EBUSY") throw createMountError(folder, isWalDir);
    ignoreHarmless(error);
  }
}

function ignoreHarmless(error: unknown): void {
  if (!HARMLESS.includes(getErrorCode(error))) throw error;
}

function createMountError(folder: string, isWalDir: boolean): EnvironmentError {
  const inner = join(folder, "wal");
  const advice = isWalDir
    ? `stop \`quorate join\`, move any log files from ${folder} into a new folder ${inner}, and set --wal-dir to that folder`
    : "mount the disk at --data-dir itself; a separate disk for the log needs a --wal-dir that is a folder inside it";
  return new EnvironmentError("data_dir", `${folder} is a mount point, so it cannot be replaced`, { advice });
}
