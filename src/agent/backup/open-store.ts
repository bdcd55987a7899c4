/** Opens a cluster's backups from plain data, which a child process can receive. */
import { type BackupKeys, createEncryptedFormat } from "./backup-format.ts";
import { BackupStore } from "./backup-store.ts";
import { openDestination } from "./open-destination.ts";

export interface BackupStoreAccess {
  /** A directory or `s3://BUCKET/PREFIX`. */
  readonly location: string;
  readonly keys: BackupKeys;
}

/** Opens the store without contacting the destination or creating any file. */
export async function openStore({ location, keys }: BackupStoreAccess): Promise<BackupStore> {
  return new BackupStore(await openDestination(location), createEncryptedFormat(keys));
}
