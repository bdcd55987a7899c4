/** Defragments the database of a stopped member, in quorate's or etcd's format. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { writeFileDurably } from "#lib/files/write-file.ts";
import { BboltReader } from "../bbolt/reader.ts";
import { layOutFile } from "../bbolt/writer.ts";
import { findNewestGeneration, getGenerationPath } from "./generations.ts";
import { openFile } from "./sqlite/sqlite-file.ts";

export interface DefragmentResult {
  readonly path: string;
  readonly bytesBefore: number;
  readonly bytes: number;
}

/** The same mode as etcd's files. */
const MODE = 0o600;

/**
 * Rewrites the current database without its free pages.
 * @param folder `member/snap`, which must not be in use.
 * @throws RefusedError bbolt_damaged; EnvironmentError
 */
export async function defragmentFile(folder: string): Promise<DefragmentResult> {
  const generation = findNewestGeneration(folder);
  const path = generation > 0 ? getGenerationPath(folder, generation) : join(folder, "db");
  const bytesBefore = statSync(path).size;
  if (generation > 0) vacuum(path);
  else await rewriteBbolt(path);
  return { path, bytesBefore, bytes: statSync(path).size };
}

function vacuum(path: string): void {
  const db = openFile(path, "write");
  try {
    db.exec("VACUUM");
  } finally {
    db.close();
  }
}

async function rewriteBbolt(path: string): Promise<void> {
  using reader = BboltReader.open(path);
  const buckets = reader.listBuckets().map((name) => ({ name, items: () => reader.items(name) }));
  await writeFileDurably(path, MODE, layOutFile(buckets).chunks());
}
