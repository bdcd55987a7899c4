/** The job that removes a cluster's expired backups. */

import type { RetentionFacts } from "#agent/rules/backups/retention.ts";
import type { Retention } from "#lib/flags/retention-flag.ts";
import { type BackupStoreAccess, openStore } from "../open-store.ts";

export interface PruneInput extends BackupStoreAccess {
  /** The name of the backup that this member has just taken. */
  readonly saved: string;
  readonly keep: Retention;
  readonly facts: RetentionFacts;
}

/** @throws BackupError */
export async function pruneBackups(input: PruneInput): Promise<void> {
  const store = await openStore(input);
  await store.prune(input.saved, input.keep, input.facts);
}
