/** Decides when a member takes a backup. docs/internals/backups.md explains the rules. Pure. */

import { BackupError } from "#backup/backup-error.ts";
import { type BackupInfo, compareNewestFirst } from "#backup/backup-info.ts";
import { CLOCK_SKEW_MAX_MS } from "#discovery-api/messages/protocol.ts";
import { hasCode, isExpectedError, RefusedError } from "#lib/errors.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import type { BackupRequest } from "../agent-api.ts";
import type { ListedBackup } from "../machine-status.ts";
import { getGraceMs } from "./backup-status.ts";

/** The pause while another member takes a backup, or while this one has no quorum or report. */
const POLL_MS = 2000;
/** Being without a quorum or a report for this long counts as a failure. */
const UNAVAILABLE_TIMEOUT_MS = 300_000;
/**
 * How long a backup that an operator has requested waits for an election (`quorum`), and for another member's backup
 * (`turn`).
 */
const REQUEST_TIMEOUT_MS = { quorum: 20_000, turn: 60_000 };
/** The pause after a failure. It doubles, up to the interval. */
const RETRY_MS = 60_000;
/** A destination that does not list or store is tried at a steady pace, because writes are unprotected until it is back. */
const OUTAGE = { actions: ["list the backups", "store a backup"], retryMs: 45_000 };
/** During a pause, check the wall clock this often, because setting the clock forward can make a backup due. */
const CLOCK_CHECK_MS = 30_000;
/**
 * With continuous backup, list the backups at least this often. Nothing else tells a machine that another one has
 * superseded or removed the backup whose chain it continues.
 */
const LIST_AGAIN_MS = 300_000;

/**
 * The I/O that the schedule needs. Methods throw a BackupError that names the failed step, or an error with the code
 * `cluster_unavailable` if waiting may help.
 */
export interface BackupIo {
  /** Returns the result of `selectRelevant` for this member's destination. */
  list(): Promise<readonly ListedBackup[]>;
  /**
   * Runs `work` while this member holds the turn. If another member holds it, `work` only runs if `isLate` is set.
   * @returns undefined if `work` did not run.
   */
  inTurn<T extends object>(work: (turn: BackupTurn) => Promise<T>, isLate: boolean): Promise<T | undefined>;
  /** Removes the backups that have expired now that `saved` exists. */
  prune(saved: ListedBackup): Promise<void>;
}

export interface BackupTurn {
  /** Reads the cluster's current position with a linearizable read. */
  position(): Promise<Omit<BackupInfo, "time">>;
  /**
   * Resolves once the backup has been read back and listed.
   * @param onSnapshot Called before the upload, with the time that the backup gets instead of `info.time`. No write in
   * the backup is later than that.
   */
  save(info: BackupInfo, onSnapshot: (time: number) => void): Promise<ListedBackup>;
}

/** Continuous backup, as the schedule sees it. */
export interface ScheduledChains {
  /** Whether a backup is due before its time, because a new chain is needed. */
  readonly isBackupDue: boolean;
  /** Called after each listing, with the cluster's backups, the newest first. A new one clears `isBackupDue`. */
  noteBackups(backups: readonly ListedBackup[]): void;
  /** Runs `save`, and starts the chain of that backup. */
  saveWithChain(
    info: BackupInfo,
    save: (onSnapshot: (time: number) => void) => Promise<ListedBackup>,
  ): Promise<ListedBackup>;
}

export interface ScheduleOptions {
  /** In hex, as `formatId` writes it. */
  readonly clusterId: string;
  readonly intervalMs: number;
  /** Undefined without continuous backup. */
  readonly chains?: ScheduledChains | undefined;
  /** The machine's `Clock`. */
  readonly clock: {
    readonly now: () => number;
    readonly date: () => number;
    readonly sleep: (ms: number) => Promise<void>;
  };
  /** Called after each listing and each backup, with the time of the cluster's newest backup in this destination. */
  readonly onLastBackup: (time: number | undefined) => void;
  readonly onFailure: (error: Error) => void;
  /** Called whenever the backups are up to date, so that the caller can clear an earlier failure. */
  readonly onCurrent: () => void;
}

/**
 * Returns the backups that a cluster's schedule depends on: the cluster's own, or all of them if it has none yet. So
 * once a cluster has a backup, other clusters' backups cannot block its next one.
 * @param listed The newest comes first.
 */
export function selectRelevant<Backup extends BackupInfo>(
  listed: readonly Backup[],
  clusterId: string,
): readonly Backup[] {
  const own = listed.filter((backup) => backup.clusterId === clusterId);
  return own.length > 0 ? own : listed;
}

export class BackupSchedule {
  readonly #io: BackupIo;
  readonly #options: ScheduleOptions;
  /** The time of this member's last backup, which a cached listing may not show yet. */
  #savedAt = 0;
  /** The times of this member's backups that have failed, but that the destination may list all the same. */
  #failedTimes: readonly number[] = [];
  /** When the next backup is due, as of the last listing. */
  #dueAt = 0;
  #unpruned: ListedBackup | undefined;
  /** When this member first found that another member holds the turn. Undefined while it is not waiting. */
  #waitingSinceMs: number | undefined;
  #failures = 0;
  #waitedMs = 0;
  #queue: Promise<unknown> = Promise.resolve();
  #wake: (() => void) | undefined;
  /** Keeps a call of `wake` from being lost while a step runs. */
  #isWoken = false;

  constructor(io: BackupIo, options: ScheduleOptions) {
    this.#io = io;
    this.#options = options;
  }

  /** Runs until the clock's `sleep` rejects. */
  async run(): Promise<never> {
    for (;;) await this.#pause(await this.#enqueue(() => this.#step()));
  }

  /** Makes the schedule check at once whether a backup is due. */
  readonly wake = (): void => {
    this.#isWoken = true;
    this.#wake?.();
  };

  /**
   * Implements `AgentApi.backUp`. A failure is thrown to the caller. It is not passed to `onFailure`, because the
   * machine's status would then show it until the next backup, which may not be due for a long time.
   */
  async takeNow({ taken }: BackupRequest): Promise<ListedBackup> {
    const { now, sleep } = this.#options.clock;
    const take = async (turn: BackupTurn): Promise<ListedBackup> => {
      const listed = await this.#list();
      return listed.find(({ name }) => taken.includes(name)) ?? this.#save(turn, listed);
    };
    for (const startMs = now(); ; await sleep(POLL_MS)) {
      try {
        const isLate = now() - startMs >= REQUEST_TIMEOUT_MS.turn;
        const backup = await this.#enqueue(() => this.#io.inTurn(take, isLate));
        if (backup === undefined) continue;
        // Wake the schedule, so that it prunes and clears an earlier failure.
        this.wake();
        return backup;
      } catch (error) {
        if (!hasCode(error, "cluster_unavailable") || now() - startMs > REQUEST_TIMEOUT_MS.quorum)
          throw error;
      }
    }
  }

  /** Runs one piece of work at a time, because a member has only one folder for its snapshot. */
  #enqueue<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => undefined);
    return result;
  }

  async #pause(ms: number): Promise<void> {
    const { date, sleep } = this.#options.clock;
    const until = date() + ms;
    const woken = new Promise<void>((resolve) => (this.#wake = resolve));
    for (let leftMs = ms; leftMs > 0 && date() < until && !this.#isWoken; leftMs -= CLOCK_CHECK_MS) {
      const slept = sleep(Math.min(leftMs, CLOCK_CHECK_MS)).then(() => "slept");
      if ((await Promise.race([slept, woken])) !== "slept") return;
    }
  }

  /** Takes a backup if one is due. @returns the pause before the next call, in milliseconds. */
  async #step(): Promise<number> {
    const { clock, chains, intervalMs, onCurrent, onFailure } = this.#options;
    const io = this.#io;
    this.#isWoken = false;
    try {
      // Go ahead without the turn after a long wait. Its holder may hang, or may be any client, because granting a
      // lease needs no permission. At worst this causes an extra backup.
      const isLate = clock.now() - (this.#waitingSinceMs ?? clock.now()) >= getGraceMs(intervalMs) / 2;
      const isWaiting =
        this.#isDue(await this.#list()) && !(await io.inTurn((turn) => this.#takeIfDue(turn), isLate));
      this.#waitingSinceMs = isWaiting ? (this.#waitingSinceMs ?? clock.now()) : undefined;
      if (this.#unpruned !== undefined) await io.prune(this.#unpruned);
      this.#unpruned = undefined;
      this.#waitedMs = 0;
      if (isWaiting) return POLL_MS;
      this.#failures = 0;
      onCurrent();
      const pauseMs = Math.max(1, this.#dueAt - clock.date());
      return chains === undefined ? pauseMs : Math.min(pauseMs, LIST_AGAIN_MS);
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      if (hasCode(error, "cluster_unavailable")) {
        this.#waitedMs += POLL_MS;
        if (this.#waitedMs < UNAVAILABLE_TIMEOUT_MS) return POLL_MS;
      }
      onFailure(error);
      if (error instanceof BackupError && OUTAGE.actions.includes(error.action))
        return Math.min(OUTAGE.retryMs, intervalMs);
      // Old backups that cannot be removed must not delay the next one.
      const dueInMs = this.#dueAt - clock.date();
      this.#failures += 1;
      return computeBackoffMs(this.#failures, { minMs: RETRY_MS, maxMs: dueInMs > 0 ? dueInMs : intervalMs });
    }
  }

  async #list(): Promise<readonly ListedBackup[]> {
    const listed = await this.#io.list();
    this.#options.chains?.noteBackups(this.#selectOwn(listed));
    return listed;
  }

  /** Returns this cluster's backups that are known to have every write up to their time. */
  #selectOwn(listed: readonly ListedBackup[]): readonly ListedBackup[] {
    return listed.filter(
      ({ clusterId, time, isOfStoppedMember }) =>
        clusterId === this.#options.clusterId && !isOfStoppedMember && !this.#failedTimes.includes(time),
    );
  }

  async #takeIfDue(turn: BackupTurn): Promise<{ readonly saved?: ListedBackup }> {
    // The member that had the turn before may have taken this backup.
    const listed = await this.#list();
    return this.#isDue(listed) ? { saved: await this.#save(turn, listed) } : {};
  }

  async #save(turn: BackupTurn, listed: readonly ListedBackup[]): Promise<ListedBackup> {
    const { clock, chains } = this.#options;
    const time = clock.date();
    const info = { ...(await turn.position()), time };
    const [newest = info] = listed;
    // Do not save a backup that ranks below a listed one: retention would delete it first, or a recovery would prefer
    // the listed one.
    if (compareNewestFirst({ ...newest, time }, info) < 0)
      throw new RefusedError(
        "other_cluster",
        `this cluster is behind the newest backup: that has generation ${newest.generation} and revision ${newest.revision}, ` +
          `but this cluster has ${info.generation} and ${info.revision}`,
        { advice: "if this is the current cluster, move the old backups away" },
      );
    const stillListed = this.#failedTimes.filter((failed) => listed.some((each) => each.time === failed));
    const save = (onSnapshot?: (time: number) => void): Promise<ListedBackup> =>
      turn.save(info, (takenAt) => {
        this.#failedTimes = [...stillListed, takenAt];
        onSnapshot?.(takenAt);
      });
    const saved = await (chains?.saveWithChain(info, save) ?? save());
    this.#failedTimes = [];
    this.#savedAt = saved.time;
    this.#unpruned = saved;
    this.#noteLastBackup(saved.time);
    return saved;
  }

  #isDue(listed: readonly ListedBackup[]): boolean {
    const { clock, chains } = this.#options;
    const now = clock.date();
    const times = [this.#savedAt, ...this.#selectOwn(listed).map(({ time }) => time)];
    // Ignore times in the future, or a member whose clock was far ahead would stop the backups.
    this.#noteLastBackup(Math.max(0, ...times.filter((time) => time <= now + CLOCK_SKEW_MAX_MS)));
    return now >= this.#dueAt || chains?.isBackupDue === true;
  }

  /** Records the time of the last backup, or 0 if there is none, and computes when the next one is due. */
  #noteLastBackup(time: number): void {
    this.#dueAt = time + this.#options.intervalMs;
    this.#options.onLastBackup(time || undefined);
  }
}
