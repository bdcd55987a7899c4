/** Measures a member's database without opening it. */
import { statSync } from "node:fs";
import type { MemberFiles } from "./member-files.ts";

export interface DatabaseStats {
  readonly bytes: number;
  /** Milliseconds since 1970. A start of the member changes it too. */
  readonly modifiedAt: number;
}

/** Both numbers are 0 without a database. */
export function statDatabase({ database }: MemberFiles): DatabaseStats {
  let bytes = 0;
  let modifiedAt = 0;
  // SQLite keeps the newest changes in a second file.
  const paths = database === undefined ? [] : [database.path, `${database.path}-wal`];
  for (const path of paths) {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined || stats.size === 0) continue;
    bytes += stats.size;
    modifiedAt = Math.max(modifiedAt, Math.floor(stats.mtimeMs));
  }
  return { bytes, modifiedAt };
}
