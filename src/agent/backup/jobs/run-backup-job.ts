/** Runs a job that talks to a backup location, which may never respond, or may never finish its response. */

import { BackupError } from "#agent/rules/backups/backup-error.ts";
import { withConnection } from "#agent/with-connection.ts";
import { hasCode, toProblem } from "#lib/errors.ts";
import type { BackupStoreAccess } from "../open-store.ts";
import type { Jobs } from "./job-table.ts";
import { type JobOptions, runJob } from "./run-job.ts";

const ADVICE = "check that the location works, and that this machine can reach it";
/** The words after "cannot" in each job's error messages. */
const ACTIONS = {
  listBackups: "list the backups",
  fetchBackup: "fetch a backup",
  backUpRunning: "store a backup",
  backUpStopped: "store a backup",
  pruneBackups: "remove an old backup",
};
/**
 * A listing is the only job with a time limit. An honest one has a few pages, whereas a hostile bucket could hold up a
 * recovery for hours by sending one page after another.
 */
const LISTING_MS_MAX = 600_000;

/** @throws BackupError if the job dies or stalls, and otherwise the job's own errors. */
export async function runBackupJob<Name extends keyof typeof ACTIONS>(
  name: Name,
  input: Parameters<Jobs[Name]>[0] & BackupStoreAccess,
  signal: AbortSignal,
  options?: JobOptions,
): Promise<Awaited<ReturnType<Jobs[Name]>>> {
  signal.throwIfAborted();
  const { location } = input;
  // `AbortSignal.any` would leave a reference on the member's signal for every job.
  const job = new AbortController();
  const reason = `${location}: it takes more than ${LISTING_MS_MAX / 1000} s`;
  const giveUp = (): void => job.abort(new BackupError(ACTIONS[name], reason, { advice: ADVICE }));
  const timer = name === "listBackups" ? setTimeout(giveUp, LISTING_MS_MAX) : undefined;
  try {
    return await withConnection({ close: () => job.abort(signal.reason) }, signal, () =>
      runJob(name, input, job.signal, options),
    );
  } catch (cause) {
    if (!hasCode(cause, "job_failed")) throw cause;
    const { problem, advice = ADVICE } = toProblem(cause);
    throw new BackupError(ACTIONS[name], `${location}: ${problem}`, { advice, cause });
  } finally {
    clearTimeout(timer);
  }
}
