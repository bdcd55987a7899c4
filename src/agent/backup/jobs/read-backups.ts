/** The jobs that list and download backups. They never write to the location, because it may be another cluster's. */
import { rmSync } from "node:fs";
import { checkSnapshot } from "#agent/member/data/scan-database.ts";
import { selectRelevant } from "#agent/rules/backups/backup-schedule.ts";
import type { ListedBackup } from "#agent/rules/machine-status.ts";
import { hasCode, RefusedError, toProblem } from "#lib/errors.ts";
import { type BackupStoreAccess, openStore } from "../open-store.ts";

/**
 * Returns the newest `limit` backups, newest first. With a `clusterId`, it only returns those that this cluster's
 * schedule depends on.
 * @throws BackupError
 */
export async function listBackups(
  input: BackupStoreAccess & { readonly limit: number; readonly clusterId?: string },
): Promise<ListedBackup[]> {
  const { limit, clusterId } = input;
  const store = await openStore(input);
  const listed = await store.list();
  return (clusterId === undefined ? listed : selectRelevant(listed, clusterId)).slice(0, limit);
}

/** Downloads a backup to `file`, and reads all its keys. @throws BackupError; RefusedError backup_damaged, backup_missing */
export async function fetchBackup(
  input: BackupStoreAccess & { readonly name: string; readonly file: string },
): Promise<void> {
  const { name, file } = input;
  const store = await openStore(input);
  await store.download(name, file);
  try {
    await checkSnapshot(file);
  } catch (cause) {
    rmSync(file);
    if (!hasCode(cause, "snapshot_hash") && !hasCode(cause, "backend_damaged")) throw cause;
    throw new RefusedError("backup_damaged", `backup ${name} is damaged: ${toProblem(cause).problem}`, {
      cause,
    });
  }
}
