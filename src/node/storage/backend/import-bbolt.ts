/** Converts a bbolt file (etcd's database, a leader's snapshot or a backup) to a backend file. */
import { rm } from "node:fs/promises";
import { RefusedError } from "#lib/errors.ts";
import { threadStarter } from "#lib/start-thread.ts";
import type { ImportData, ImportResult } from "./import-thread.ts";
import { fromFailure } from "./sqlite-failure.ts";

const startThread = threadStarter(import.meta.url, "import-thread");

/**
 * Runs on its own thread. The new file is durable on success and removed on failure. Unknown buckets are skipped.
 * @param to Must not exist.
 * @throws RefusedError bbolt_damaged, revision_key: not an etcd database; EnvironmentError.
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
