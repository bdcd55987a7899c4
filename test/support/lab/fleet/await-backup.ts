/** A cluster takes its first backup at once, and so does each cluster that a recovery builds. */
import { readdir } from "node:fs/promises";
import { basename, join } from "node:path";
import { parseTimestamp } from "#backup/backup-format.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";

/** Waits until this generation has a backup, and returns its path. */
export async function awaitBackup(folder: string, generation: number): Promise<string> {
  const name = await eventually(`generation ${generation} has a backup`, async () =>
    observe(await readdir(folder)).find(
      (each) => each.startsWith("cluster-") && each.includes(`Z-g${generation}-`),
    ),
  );
  return join(folder, name);
}

/** Returns the flag with which a restore goes back to exactly this backup, without any of its pieces. */
export function toTimeFlag(backup: string): string {
  return `--time=${formatTime(parseTimestamp(basename(backup)))}`;
}

/** Waits until a piece ends at this revision, which must be the cluster's last. */
export async function awaitPiece(folder: string, revision: number): Promise<void> {
  await eventually(`a piece has revision ${revision}`, async () =>
    observe(await readdir(folder, { recursive: true })).find((each) =>
      new RegExp(`/\\d[^/]*Z-r\\d+-r${revision}-[^/]*\\.piece$`).test(each),
    ),
  );
}
