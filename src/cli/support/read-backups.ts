/** Lists or fetches the backups in a destination, for a cluster and for the registry alike. */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { BackupFormat } from "#agent/backup/backup-format.ts";
import { type Backup, BackupStore, openDestination } from "#agent/backup/backup-store.ts";
import { assertNotFromCopy, findOriginal } from "#agent/rules/backups/backup-info.ts";
import { formatTime } from "#agent/rules/recovery/recovery-request.ts";
import { RefusedError } from "#lib/errors.ts";
import { parseTemporaryName } from "#lib/files/write-file.ts";
import { text, withoutVariable } from "#lib/flags/flags.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { printNote } from "./command.ts";

export const TIME_FLAG = withoutVariable(
  text("time of the backup to fetch, as listed; defaults to the newest", "", "TIME"),
);

export interface BackupKind {
  readonly format: BackupFormat;
  /** The owner of the backups as messages name it, for example "this cluster". */
  readonly owner: string;
  /** The advice to print if the destination has no backup of this kind. */
  readonly advice: string;
  /** The advice to print if it has backups, but none from the wanted time. */
  readonly timeAdvice: string;
  readonly headings: readonly string[];
  readonly toCells: (backup: Backup) => readonly string[];
}

/**
 * Lists the backups, or writes the newest intact one to `file` if that is given.
 * @returns the text to print.
 * @throws RefusedError target_not_empty, backup_missing; BackupError.
 */
export async function readBackups(
  kind: BackupKind,
  { backupFrom: from, time = "" }: { readonly backupFrom: string; readonly time?: string },
  file?: string,
): Promise<string> {
  // Never overwrite a file. It may be the only copy of an older backup, or the database of a running member.
  if (file !== undefined && existsSync(file))
    throw new RefusedError("target_not_empty", `${file} exists`, {
      advice: "move it away, or choose another file",
    });
  const store = new BackupStore(await openDestination(from), kind.format);
  const all = await store.list();
  const backups = all.filter((each) => time === "" || formatTime(each.time) === time);
  if (backups.length === 0) {
    const wanted = `${kind.owner}${time && ` from ${time}`}`;
    const advice = all.length > 0 ? kind.timeAdvice : kind.advice;
    throw new RefusedError("backup_missing", `${from} has no backup of ${wanted}`, { advice });
  }
  if (file === undefined) return alignColumns([kind.headings, ...backups.map(kind.toCells)]).join("\n");
  removeUnfinished(file);
  const [newest] = backups;
  if (newest !== undefined && time === "") assertNotFromCopy(newest, all, "--time");
  const original = newest && findOriginal(newest, all);
  // A copy and its original may both have a backup from the same second. Prefer the original's.
  const originals = backups.filter(({ clusterId }) => clusterId === original?.clusterId);
  const taken = await store.fetch(originals.length > 0 ? originals : backups, file, (problem) =>
    printNote(`warning: ${problem}`),
  );
  return `Backup of ${formatTime(taken.time)} saved at ${file}`;
}

/**
 * Removes the temporary files of an earlier command that was killed while it wrote `file`, because they hold decrypted
 * data.
 */
function removeUnfinished(file: string): void {
  const folder = dirname(file);
  try {
    const unfinished = readdirSync(folder).filter((name) => parseTemporaryName(name) === basename(file));
    for (const name of unfinished) rmSync(join(folder, name));
  } catch {
    // If the folder is unusable, the write that follows says so.
  }
}
