/** The error of a destination, or of a backup's local file. Pure. */
import { type AdviceOptions, EnvironmentError } from "#lib/errors.ts";

/** A failure of one step of a backup. */
export class BackupError extends EnvironmentError {
  /**
   * The words after "cannot", such as "list the backups". They name no bucket, path or account, so they are safe to
   * publish.
   */
  readonly action: string;
  readonly reason: string;

  constructor(action: string, reason: string, options?: AdviceOptions) {
    super("backup_failed", `cannot ${action}: ${reason}`, options);
    this.action = action;
    this.reason = reason;
  }
}
