/** A failure of one step of a backup. Pure. */
import { type AdviceOptions, EnvironmentError } from "#lib/errors.ts";

export class BackupError extends EnvironmentError {
  /** Follows "cannot", such as "list the backups". It names no bucket, path or account, so it may be published. */
  readonly action: string;
  readonly reason: string;

  constructor(action: string, reason: string, options?: AdviceOptions) {
    super("backup_failed", `cannot ${action}: ${reason}`, options);
    this.action = action;
    this.reason = reason;
  }
}
