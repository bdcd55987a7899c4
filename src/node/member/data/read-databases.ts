/** Reads the summary of a stopped member's v3 databases, whether etcd or a node wrote them. */
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { bytesOfLatin1 } from "#lib/bytes/latin1.ts";
import { EnvironmentError, hasCode, messageOf } from "#lib/errors.ts";
import type { Member } from "#node/membership/member.ts";
import { decodeContext } from "#node/membership/member-json.ts";
import { CONSISTENT_INDEX, consistentIndexIn } from "#node/storage/backend/consistent-index.ts";
import { generationPath, newestGeneration } from "#node/storage/backend/generations.ts";
import { FileContents, openFile } from "#node/storage/backend/sqlite-file.ts";
import { BboltReader } from "#node/storage/bbolt/reader.ts";

export interface DatabaseSummary {
  /** The index of the last applied entry. etcd 3.4 leaves it at 0 until the first v3 write. */
  readonly consistentIndex: number;
  /** The list may lag behind the log. */
  readonly members: readonly Member[];
}

const INDEX_KEY = bytesOfLatin1(CONSISTENT_INDEX);

/**
 * @param folder `member/snap`. It has two databases only after an interrupted migration.
 * @throws EnvironmentError backend_damaged, or another code if a file cannot be read.
 */
export function readDatabases(folder: string): readonly DatabaseSummary[] {
  const path = join(folder, "db");
  try {
    const generation = existsSync(folder) ? newestGeneration(folder) : 0;
    return [
      ...(generation > 0 ? [readSqlite(generationPath(folder, generation))] : []),
      // An etcd that was killed right after its start leaves an empty file.
      ...(existsSync(path) && statSync(path).size > 0 ? [readBbolt(path)] : []),
    ];
  } catch (cause) {
    if (cause instanceof EnvironmentError) throw cause;
    const code = hasCode(cause, "bbolt_damaged") ? "backend_damaged" : "data_dir";
    throw new EnvironmentError(code, `cannot use the database in ${folder}: ${messageOf(cause)}`, { cause });
  }
}

function readBbolt(path: string): DatabaseSummary {
  const reader = BboltReader.open(path);
  try {
    const members = Array.from(reader.items("members"), ({ value }) => value);
    return summary(reader.get("meta", INDEX_KEY), members);
  } finally {
    reader.close();
  }
}

function readSqlite(path: string): DatabaseSummary {
  const database = openFile(path, "read");
  try {
    const contents = new FileContents(database, path);
    const members = contents.entries("members").map(([, value]) => value);
    return summary(contents.get("meta", INDEX_KEY), members);
  } finally {
    database.close();
  }
}

function summary(index: Uint8Array | undefined, members: readonly Uint8Array[]): DatabaseSummary {
  return {
    consistentIndex: consistentIndexIn(index),
    members: members.flatMap((value) => decodeContext(value)?.member ?? []),
  };
}
