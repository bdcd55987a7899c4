/** Decides when a member takes a backup. docs/internals/backups.md explains the rules. Pure. */

import { hasCode, isExpected, RefusedError } from "#lib/errors.ts";
import { CLOCK_SKEW_MAX_MS } from "#wire/signed/messages.ts";
import { BackupError } from "./backup-error.ts";
import { type BackupInfo, newestFirst } from "./backup-info.ts";
import type { BackupResults } from "./backup-results.ts";

/** The pause while another member takes a backup, or while this one has no quorum or report. */
const POLL_MS = 2000;
/** That long without a quorum or a report counts as a failure. */
const PATIENCE_MS = 300_000;
/** The pause after a failure. It doubles, up to the interval. */
const RETRY_MS = 60_000;

/** A BackupError names the step that failed. The code `cluster_unavailable` means that waiting may help. */
export interface BackupPort {
  /** Milliseconds since 1970. */
  date(): number;
  /** Returns the token's backups in this member's destination, the newest first. */
  list(): Promise<readonly BackupInfo[]>;
  /** Runs `work` unless another member is taking a backup. @returns whether it ran. */
  inTurn(work: (turn: BackupTurn) => Promise<void>): Promise<boolean>;
}

export interface BackupTurn {
  /** Makes a linearizable read. */
  position(): Promise<Omit<BackupInfo, "time">>;
  save(info: BackupInfo): Promise<void>;
}

export interface ScheduleOptions {
  readonly name: string;
  /** In hex, as `formatId` writes it. */
  readonly clusterId: string;
  readonly intervalMs: number;
  readonly results: Pick<BackupResults, "succeeded" | "failed">;
  readonly onFailure: (error: Error) => void;
  /** Called whenever the backups are up to date, which ends a failure. */
  readonly onCurrent?: () => void;
}

export class BackupSchedule {
  readonly #options: ScheduleOptions;
  /** The time of this member's last backup, which the destination may not list. */
  #savedAt = 0;
  #failures = 0;
  #waitedMs = 0;

  constructor(options: ScheduleOptions) {
    this.#options = options;
  }

  /** Takes a backup if one is due. @returns the pause before the next call, in milliseconds. */
  async step(port: BackupPort): Promise<number> {
    try {
      let pauseMs = this.#dueInMs(await port.list(), port.date());
      if (pauseMs === 0 && !(await port.inTurn((turn) => this.#take(port, turn)))) pauseMs = POLL_MS;
      else this.#options.onCurrent?.();
      this.#failures = 0;
      this.#waitedMs = 0;
      return pauseMs;
    } catch (error) {
      if (!isExpected(error)) throw error;
      if (hasCode(error, "cluster_unavailable") && (this.#waitedMs += POLL_MS) < PATIENCE_MS) return POLL_MS;
      const { name, intervalMs, results, onFailure } = this.#options;
      onFailure(error);
      results.failed(port.date(), `${name} ${summarize(error)}; see its log`);
      return Math.min(intervalMs, RETRY_MS * 2 ** this.#failures++);
    }
  }

  async #take(port: BackupPort, turn: BackupTurn): Promise<void> {
    // The member that had the turn before may have taken this backup.
    const listed = await port.list();
    const time = port.date();
    if (this.#dueInMs(listed, time) > 0) return;
    const info = { ...(await turn.position()), time };
    const [newest = info] = listed;
    // Retention would delete one history or the other, and a recovery would choose the listed one.
    if (newestFirst({ ...newest, time }, info) < 0)
      throw new RefusedError(
        "other_cluster",
        `this cluster is behind the newest backup: that has generation ${newest.generation} and revision ${newest.revision}, ` +
          `but this cluster has ${info.generation} and ${info.revision}`,
        { advice: "if this is the current cluster, move the old backups away" },
      );
    await turn.save(info);
    this.#savedAt = time;
    this.#options.results.succeeded(time);
  }

  #dueInMs(listed: readonly BackupInfo[], now: number): number {
    const { clusterId, intervalMs, results } = this.#options;
    const times = [
      this.#savedAt,
      ...listed.flatMap((each) => (each.clusterId === clusterId ? each.time : [])),
    ];
    // A member whose clock was far ahead must not stop the backups.
    const last = Math.max(0, ...times.filter((time) => time <= now + CLOCK_SKEW_MAX_MS));
    if (last > 0) results.succeeded(last);
    return Math.max(0, last + intervalMs - now);
  }
}

/** Anybody with the token's URL reads the report, so it names no bucket, path or account. */
function summarize(error: Error): string {
  if (error instanceof BackupError) return `cannot ${error.action}`;
  return hasCode(error, "other_cluster") ? "is behind the newest backup" : "cannot take a snapshot";
}
