/** Makes a backend's file of a bbolt file: of an etcd's own, of one that a leader sent, of a saved snapshot. */
import { rm } from "node:fs/promises";
import { RefusedError } from "../../../lib/errors.ts";
import { threadStarter } from "../../../lib/start-thread.ts";
import type { ImportData, ImportResult } from "./import-thread.ts";
import { fromFailure } from "./sqlite-failure.ts";

const startThread = threadStarter(import.meta.url, "import-thread");

/**
 * On a thread of its own; complete and durable when it resolves, and removed where it fails. What is in other buckets than
 * etcd's is left out.
 * @param to Is not there yet.
 * @throws RefusedError bbolt_damaged, revision_key: it is no database of an etcd; EnvironmentError.
 */
export async function importBbolt(from: string, to: string): Promise<void> {
  const workerData: ImportData = { from, to };
  const worker = startThread({ workerData, name: "v3-import" });
  const result = await new Promise<ImportResult>((resolve, reject) => {
    worker.once("message", resolve);
    worker.once("error", reject);
  });
  if (result.type === "done") return;
  await rm(to, { force: true });
  const { failure } = result;
  throw result.type === "refused" ? new RefusedError(failure.code, failure.message) : fromFailure(failure);
}
