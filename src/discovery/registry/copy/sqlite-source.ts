/** Reads an SQLite registry through a temporary backup, so that the original keeps its format and allows a rollback. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openSqliteStore } from "../sqlite/sqlite.ts";
import { backUpSqlite, isRegistryInUse } from "../sqlite/sqlite-backup.ts";
import type { CopySource } from "./copy-registry.ts";

export async function openSqliteSource(file: string): Promise<CopySource> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-copy-"));
  try {
    const snapshot = join(folder, "snapshot.db");
    await backUpSqlite(file, snapshot, 0);
    const wasServed = await isRegistryInUse(file);
    const store = await openSqliteStore(snapshot);
    const index = store.lastIndex;
    return {
      location: file,
      count: store.countRows(),
      serial: index,
      indexFloor: index,
      *tokens() {
        for (const state of store.readStates()) yield { state, index };
      },
      isChanging: async () => wasServed || (await isRegistryInUse(file)),
      close: () => store.close(),
    };
  } finally {
    // Delete the snapshot now. The open file stays readable, and no tokens are left behind if the copy is killed.
    rmSync(folder, { recursive: true, force: true });
  }
}
