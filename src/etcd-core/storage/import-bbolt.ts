/** Converts a bbolt file (etcd's database, a leader's snapshot or a backup) to a backend file. */
import { rm } from "node:fs/promises";
import { setImmediate } from "node:timers/promises";
import { RefusedError, toProblem } from "#lib/errors.ts";
import { syncPath } from "#lib/files/sync-directory.ts";
import { isUpgraded, startThread } from "#lib/start-thread.ts";
import { BboltReader } from "../bbolt/reader.ts";
import { BUCKETS, type RevisionId } from "./backend.ts";
import { compareRevisions, decodeRevisionKey } from "./revision-key.ts";
import { fromSqliteFailure, type SqliteFailure, toSqliteFailure } from "./sqlite/sqlite-failure.ts";
import { configureLoader, createFile, openFile } from "./sqlite/sqlite-file.ts";
import { FileWriter } from "./sqlite/sqlite-writer.ts";

export interface ImportData {
  /** A bbolt file. */
  readonly from: string;
  /** The SQLite file to create. */
  readonly to: string;
}

/** The caller throws `rejected` as a RefusedError, and `failed` as an EnvironmentError. */
export type ImportResult =
  { readonly type: "done" } | { readonly type: "rejected" | "failed"; readonly failure: SqliteFailure };

/** Bounds each transaction, because SQLite holds its changes in memory. */
const TRANSACTION_BYTES = 8 * 1024 * 1024;

/**
 * Converts the bbolt file `from` to the SQLite file `to`, skipping unknown buckets. The work runs on its own thread,
 * unless quorate's files have been upgraded. The new file is durable on success and removed on failure.
 * @param to Must not exist.
 * @throws RefusedError bbolt_damaged, revision_key: not an etcd database; EnvironmentError.
 */
export async function importBbolt(from: string, to: string): Promise<void> {
  const convert = isUpgraded() ? convertBbolt : convertOnThread;
  const result = await convert({ from, to });
  if (result.type === "done") return;
  await rm(to, { force: true });
  const { failure } = result;
  throw result.type === "rejected"
    ? new RefusedError(failure.code, failure.problem, { advice: failure.advice })
    : fromSqliteFailure(failure);
}

function convertOnThread(workerData: ImportData): Promise<ImportResult> {
  const worker = startThread(import.meta.url, "import-thread", { workerData, name: "v3-import" });
  return new Promise((resolve, reject) => {
    worker.once("message", resolve);
    worker.once("error", reject);
  });
}

/** The work of `importBbolt`, on the calling thread. Errors are returned as plain data, and `to` is left behind. */
export async function convertBbolt(data: ImportData): Promise<ImportResult> {
  const { from, to } = data;
  try {
    using reader = BboltReader.open(from);
    createFile(to);
    await load(reader, data);
    syncPath(to);
    return { type: "done" };
  } catch (error) {
    if (error instanceof RefusedError)
      return { type: "rejected", failure: { code: error.code, ...toProblem(error) } };
    return { type: "failed", failure: toSqliteFailure(to, error) };
  }
}

async function load(reader: BboltReader, { from, to }: ImportData): Promise<void> {
  const db = openFile(to, "write");
  try {
    configureLoader(db);
    const writer = new FileWriter(db);
    let bytes = 0;
    db.exec("BEGIN");
    const commit = async (): Promise<void> => {
      bytes = 0;
      db.exec("COMMIT; BEGIN");
      // On the main thread, this lets heartbeats through.
      await setImmediate();
    };
    for (const bucket of BUCKETS) {
      for (const { key, value } of reader.items(bucket)) {
        writer.put(bucket, key, value);
        bytes += key.length + value.length;
        if (bytes >= TRANSACTION_BYTES) await commit();
      }
    }
    let last: RevisionId = { main: 0, sub: 0 };
    for (const { key, value } of reader.items("key")) {
      const { main, sub, isTombstone } = decodeRevisionKey(key);
      // A put and a tombstone with the same revision have different bbolt keys, so the reader accepts them.
      if (compareRevisions(last, { main, sub }) >= 0)
        throw new RefusedError(
          "bbolt_damaged",
          `${from} has the revision ${main}/${sub} after ${last.main}/${last.sub}`,
        );
      last = { main, sub };
      writer.putRevision(main, sub, isTombstone, value);
      bytes += value.length;
      if (bytes >= TRANSACTION_BYTES) await commit();
    }
    writer.flush();
    db.exec("COMMIT");
  } finally {
    db.close();
  }
}
