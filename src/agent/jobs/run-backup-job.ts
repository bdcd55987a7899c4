/**
 * Puts a timeout on a job that talks to a backup location, which may never respond, or may never finish its response.
 */
import { hasCode, toProblem } from "#lib/errors.ts";
import { BackupError } from "../backup/backup-error.ts";
import { withConnection } from "../support/with-connection.ts";

const ADVICE = "check that the location works, and that this machine can reach it";

/**
 * Runs the job.
 * @param action The words after "cannot" in the error message.
 * @throws BackupError if the job dies or takes too long, and otherwise the job's own errors.
 */
export async function runBackupJob<T>(
  {
    action,
    location,
    timeoutMs,
  }: { readonly action: string; readonly location: string; readonly timeoutMs: number },
  signal: AbortSignal,
  run: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  // `AbortSignal.any` would leave a reference on the member's signal for every job.
  const job = new AbortController();
  const reason = `${location}: it takes more than ${timeoutMs / 1000} s`;
  const timer = setTimeout(() => job.abort(new BackupError(action, reason, { advice: ADVICE })), timeoutMs);
  try {
    return await withConnection({ close: () => job.abort(signal.reason) }, signal, () => run(job.signal));
  } catch (cause) {
    if (!hasCode(cause, "job_failed")) throw cause;
    const { problem, advice = ADVICE } = toProblem(cause);
    throw new BackupError(action, `${location}: ${problem}`, { advice, cause });
  } finally {
    clearTimeout(timer);
  }
}
