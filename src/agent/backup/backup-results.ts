/** Hands the results of a member's backups to its reporter, which signs them with the next report. Pure. */
import { hideSecrets } from "#lib/hide-secrets.ts";
import type { BackupState } from "#wire/signed/messages.ts";
import { reportedText } from "#wire/signed/parse-message.ts";

/** A failure that has not recurred for this long is dropped, because the backups have been turned off. */
const FAILURE_KEPT_MS = 2 * 86_400_000;

/** All times are in milliseconds since 1970. */
export class BackupResults {
  #own: BackupState = {};

  /** @param time When the newest good backup was taken, by any member. */
  succeeded(time: number): void {
    this.#own = { lastBackup: Math.floor(time) };
  }

  /** @param reason Anybody with the token's URL can read it. */
  failed(time: number, reason: string): void {
    const backupFailure = { time: Math.floor(time), reason: reportedText(hideSecrets(reason)) };
    this.#own = { ...this.#own, backupFailure };
  }

  /** Combines these results with a report's, which may be another member's. */
  mergedWith(reported: BackupState, now: number): BackupState {
    const own = this.#own;
    const lastBackup = Math.max(own.lastBackup ?? 0, reported.lastBackup ?? 0);
    const { backupFailure } =
      (own.backupFailure?.time ?? 0) > (reported.backupFailure?.time ?? 0) ? own : reported;
    const isOpen = (backupFailure?.time ?? 0) > Math.max(lastBackup, now - FAILURE_KEPT_MS);
    return { lastBackup: lastBackup || undefined, backupFailure: isOpen ? backupFailure : undefined };
  }
}
