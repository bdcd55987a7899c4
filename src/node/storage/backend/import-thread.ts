/** The thread that converts a bbolt file to a backend file, which takes seconds for a million keys. */
import { parentPort, workerData } from "node:worker_threads";
import { must } from "#lib/assert.ts";
import { RefusedError } from "#lib/errors.ts";
import { syncPath } from "#lib/files/sync-directory.ts";
import { BboltReader } from "../bbolt/reader.ts";
import { BUCKETS, type RevisionId } from "./backend.ts";
import { compareRevisions, decodeRevisionKey } from "./revision-key.ts";
import { type SqliteFailure, toFailure } from "./sqlite-failure.ts";
import { configureLoader, createFile, openFile } from "./sqlite-file.ts";
import { FileWriter } from "./sqlite-writer.ts";

export interface ImportData {
  /** A bbolt file. */
  readonly from: string;
  /** The SQLite file to create. */
  readonly to: string;
}

export type ImportResult =
  | { readonly type: "done" }
  | { readonly type: "refused" | "failed"; readonly failure: SqliteFailure };

/** Bounds each transaction, because SQLite holds its changes in memory. */
const TRANSACTION_BYTES = 8 * 1024 * 1024;

const port = must(parentPort, () => "this file must run as a worker thread");
const { from, to } = workerData as ImportData;

function load(reader: BboltReader): void {
  const db = openFile(to, "write");
  try {
    configureLoader(db);
    const writer = new FileWriter(db);
    let bytes = 0;
    db.exec("BEGIN");
    const wrote = (count: number): void => {
      bytes += count;
      if (bytes < TRANSACTION_BYTES) return;
      bytes = 0;
      db.exec("COMMIT; BEGIN");
    };
    for (const bucket of BUCKETS) {
      for (const { key, value } of reader.items(bucket)) {
        writer.put(bucket, key, value);
        wrote(key.length + value.length);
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
      wrote(value.length);
    }
    writer.flush();
    db.exec("COMMIT");
  } finally {
    db.close();
  }
}

function work(): ImportResult {
  try {
    const reader = BboltReader.open(from);
    try {
      createFile(to);
      load(reader);
      syncPath(to);
    } finally {
      reader.close();
    }
    return { type: "done" };
  } catch (error) {
    if (error instanceof RefusedError)
      return { type: "refused", failure: { code: error.code, message: error.message } };
    return { type: "failed", failure: toFailure(to, error) };
  }
}

port.postMessage(work());
port.close();
