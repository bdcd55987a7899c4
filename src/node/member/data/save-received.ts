/** Stores the database that comes with a leader's snapshot, so that `Databases.install` can switch to it. */

import { checkReceived } from "#etcd/storage/transfer/check-received.ts";
import type { DatabaseFormat } from "#node/peer/snapshot-format.ts";
import type { MemberData } from "./open-data.ts";

/**
 * Saves and validates a received database.
 * @throws RefusedError, EnvironmentError, or any error from `body`. The caller reports it to the sender.
 */
export async function saveReceived(
  { snapshots, databases }: Pick<MemberData, "snapshots" | "databases">,
  index: number,
  body: AsyncIterable<Uint8Array>,
  format: DatabaseFormat,
): Promise<void> {
  if (format === "sqlite") {
    // Only a quorate node sends SQLite, and unlike etcd it waits long enough for our response. So the check can finish
    // before Raft sees the snapshot.
    await snapshots.savePrepared(index, body, (path) => checkReceived({ path, index }));
    return;
  }
  await snapshots.saveDatabase(index, body);
  await databases.importReceived(index);
}
