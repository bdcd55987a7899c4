/** Reads the summary of a stopped member's v3 databases, whether etcd or a node wrote them. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { EnvironmentError, getErrorMessage, hasCode } from "#lib/errors.ts";
import { hasBboltData, readBbolt } from "../bbolt/reader.ts";
import type { Member } from "../members/member.ts";
import { decodeContext } from "../members/member-json.ts";
import { readFileConsistentIndex } from "../storage/consistent-index.ts";
import { findNewestGeneration, getGenerationPath } from "../storage/generations.ts";
import { type FileContents, readSqlite } from "../storage/sqlite-file.ts";

export interface DatabaseSummary {
  /** The index of the last applied entry. etcd 3.4 leaves it at 0 until the first v3 write. */
  readonly consistentIndex: number;
  /** The list may lag behind the log. */
  readonly members: readonly Member[];
}

/**
 * Returns a summary of each database in a folder.
 * @param folder `member/snap`. It has two databases only after an interrupted migration.
 * @throws EnvironmentError backend_damaged, or another code if a file cannot be read.
 */
export function readDatabases(folder: string): readonly DatabaseSummary[] {
  const path = join(folder, "db");
  try {
    const generation = existsSync(folder) ? findNewestGeneration(folder) : 0;
    const found: DatabaseSummary[] = [];
    if (generation > 0)
      found.push(
        readSqlite(getGenerationPath(folder, generation), (file) =>
          summarize(
            file,
            file.entries("members").map(([, value]) => value),
          ),
        ),
      );
    if (hasBboltData(path))
      found.push(
        readBbolt(path, (file) =>
          summarize(
            file,
            Array.from(file.items("members"), ({ value }) => value),
          ),
        ),
      );
    return found;
  } catch (cause) {
    if (cause instanceof EnvironmentError) throw cause;
    const code = hasCode(cause, "bbolt_damaged") ? "backend_damaged" : "data_dir";
    throw new EnvironmentError(code, `cannot use the database in ${folder}: ${getErrorMessage(cause)}`, {
      cause,
    });
  }
}

function summarize(file: Pick<FileContents, "get">, members: readonly Uint8Array[]): DatabaseSummary {
  return {
    consistentIndex: readFileConsistentIndex(file),
    members: members.flatMap((value) => decodeContext(value)?.member ?? []),
  };
}
