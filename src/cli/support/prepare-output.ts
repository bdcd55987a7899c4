/** Checks the file into which a command is going to write a backup. */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { explainLookalike, isRemote } from "#backup/backup-flags.ts";
import { RefusedError, UsageError } from "#lib/errors.ts";
import { parseTemporaryName } from "#lib/files/write-file.ts";

/** @throws UsageError if the name is meant for somewhere else than this machine, or has a mistake. */
export function checkLocalFile(file: string): void {
  if (isRemote(file) || explainLookalike(file) !== undefined)
    throw new UsageError(`FILE is ${JSON.stringify(file)}, which does not look like a file on this machine`, {
      advice: "write its path, such as ./backup.db; only --to and --backup-from take a bucket or a remote",
    });
}

/**
 * Also removes the temporary files of an earlier command that was killed while it wrote `file`, because they hold
 * decrypted data.
 * @throws RefusedError target_not_empty, UsageError
 */
export function prepareOutput(file: string): void {
  checkLocalFile(file);
  // Never overwrite a file. It may be the only copy of an older backup, or the database of a running member.
  if (existsSync(file))
    throw new RefusedError("target_not_empty", `${file} exists`, {
      advice: "move it away, or choose another file",
    });
  const folder = dirname(file);
  try {
    const unfinished = readdirSync(folder).filter((name) => parseTemporaryName(name) === basename(file));
    for (const name of unfinished) rmSync(join(folder, name));
  } catch {
    // If the folder is unusable, the write that follows says so.
  }
}
