/**
 * The agent's part in continuous backup. It starts a chain with each backup that this machine takes, and asks for a new
 * backup when no machine continues a chain in its destination. The simulator runs it too.
 */

import type { Logger } from "pino";
import type { Clock, Machine } from "#agent/machine.ts";
import type { PieceQuery } from "#agent/rules/agent-api.ts";
import type { ScheduledChains } from "#agent/rules/backups/backup-schedule.ts";
import {
  type ChainProgress,
  type ChainStart,
  getReach,
  LATE_MS,
  type PieceStatus,
} from "#agent/rules/backups/pieces.ts";
import {
  isServing,
  type ListedBackup,
  type MachineStatus,
  type MemberStatus,
} from "#agent/rules/machine-status.ts";
import type { BackupWorker } from "#agent/state/agent-context.ts";
import type { BackupInfo } from "#backup/backup-info.ts";
import { toProblem } from "#lib/errors.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";

const CHECK_MS = 5000;
/**
 * How long a destination must have had a fault before a backup is due. It doubles with each backup for that fault, so
 * that chains that keep failing, or users that keep changing, cannot cause a stream of backups.
 */
const REPAIR_MS = 15_000;
/** The doubling starts afresh once that fault has been absent for this long. */
const STABLE_MS = 300_000;
/** With this many pieces, a backup is due. A chain's listing then still takes about one request. */
const PIECES_MAX = 1000;
/** Once its member has stopped, a chain has this long to store what it has. */
const FINISH_MS = 5000;

/** `outdated`: a chain runs, but is too long, or its backup has other users. `missing`: no chain keeps up. */
type Fault = "outdated" | "missing";

/** The facts that outlast a run of the member. Without them, one that keeps crashing would never get a new backup. */
export class ChainMemory {
  readonly startedMs: number;
  /** The cluster's backups in this destination as of the last listing, the newest first. */
  backups: readonly ListedBackup[] = [];
  /** By a backup's name: that backup and its pieces have every write up to this time. */
  readonly completeAt = new Map<string, number>();
  /** The faults are counted separately, because a change of users must not delay the repair of a lost chain. */
  readonly repairs = { outdated: { count: 0, seenMs: 0 }, missing: { count: 0, seenMs: 0 } };
  fault: { readonly type: Fault; readonly sinceMs: number } | undefined;

  constructor(startedMs: number) {
    this.startedMs = startedMs;
  }
}

export interface KeeperOptions {
  readonly memory: ChainMemory;
  readonly intervalMs: number;
  readonly backupIntervalMs: number;
  readonly clock: Clock;
  /** For waits that outlast the member. */
  readonly createClock: Machine["clock"];
  readonly logger: Logger;
  readonly readMember: () => Promise<MemberStatus | undefined>;
  readonly askOthers: () => Promise<readonly (MachineStatus | undefined)[]>;
  /** Aborts when the member stops. */
  readonly signal: AbortSignal;
}

interface Chain {
  /** Undefined until the backup has been stored. */
  backup?: ListedBackup;
  progress: ChainProgress;
  /** The member's status before the backup. */
  readonly before: MemberStatus | undefined;
  /** Set once the chain of a newer backup runs. This chain ends when it reaches that backup's revision. */
  lastRevision?: number;
  /** Aborts when the chain has ended, and kills its process. */
  readonly ended: AbortController;
}

export class ChainKeeper implements ScheduledChains {
  isBackupDue = false;
  readonly #io: Pick<BackupWorker, "record">;
  readonly #options: KeeperOptions;
  readonly #memory: ChainMemory;
  /** The oldest comes first. */
  #chains: readonly Chain[] = [];
  #problem: string | undefined;

  constructor(io: Pick<BackupWorker, "record">, options: KeeperOptions) {
    this.#io = io;
    this.#options = options;
    this.#memory = options.memory;
  }

  get status(): PieceStatus {
    const { intervalMs, clock } = this.#options;
    const { backups, completeAt: known, startedMs } = this.#memory;
    // Give an agent that has just started the time to find the chain, before it reports the age of the full backup.
    const isKnown = known.size > 0 || clock.now() - startedMs > LATE_MS.warning;
    const completeAt = this.#findLatest(backups.flatMap(({ name, time }) => [time, known.get(name) ?? 0]));
    const lagMs = isKnown && completeAt > 0 ? clock.date() - completeAt : undefined;
    const problem = this.#chains.at(-1)?.progress.problem ?? this.#problem;
    return { intervalMs, lagMs, backup: this.#findOwnChain()?.backup?.name, problem };
  }

  /** Runs until the clock's `sleep` rejects. @param onChange Called when `isBackupDue` has changed. */
  async run(onChange: () => void): Promise<never> {
    const { clock, readMember } = this.#options;
    for (; ; await clock.sleep(CHECK_MS)) {
      const member = await readMember();
      const fault = await this.#checkChains(member);
      this.#options.signal.throwIfAborted();
      // A member that does not serve can neither judge a chain nor start one.
      const isBackupDue = isServing(member) && this.#noteFault(fault);
      if (isBackupDue === this.isBackupDue) continue;
      this.isBackupDue = isBackupDue;
      onChange();
    }
  }

  /** Call this when the member stops. Resolves once the chains have stored what they have, or are out of time. */
  async finish(): Promise<void> {
    const { createClock, logger } = this.#options;
    const finishChain = async (chain: Chain): Promise<void> => {
      // The chain's end cuts this sleep short.
      await createClock(chain.ended.signal)
        .sleep(FINISH_MS)
        .catch(() => undefined);
      this.#stop(chain);
      const { revision, receivedRevision = revision } = chain.progress;
      if (receivedRevision > revision)
        logger.warn(
          { revisions: `${revision + 1} to ${receivedRevision}` },
          "continuous backup could not store the last writes before the member stopped",
        );
    };
    await Promise.all(this.#chains.map(finishChain));
  }

  /** Lists the backups with the chain on which the lag relies, and gives that chain up if stored pieces are gone. */
  async checkListing(
    list: (pieces?: PieceQuery) => Promise<readonly ListedBackup[]>,
  ): Promise<readonly ListedBackup[]> {
    const { backups, completeAt } = this.#memory;
    const own = this.#findOwnChain();
    const name = (own?.backup ?? backups.find((each) => completeAt.has(each.name)))?.name;
    // Only the pieces from before the listing must be in it.
    const storedRevision = own?.progress.revision ?? 0;
    const listed = await list(name === undefined ? undefined : { backup: name });
    const backup = listed.find((each) => each.name === name);
    if (backup === undefined) return listed;
    const { revision, time } = getReach(backup);
    if (revision < storedRevision || backup.reach?.problem !== undefined) completeAt.set(backup.name, time);
    if (own !== undefined && revision < storedRevision)
      this.#fail(own, backup.reach?.problem ?? `the pieces after revision ${revision} are missing`);
    return listed;
  }

  noteBackups(backups: readonly ListedBackup[]): void {
    const [newest] = backups;
    const isNew = newest !== undefined && !this.#memory.backups.some(({ name }) => name === newest.name);
    this.#memory.backups = backups;
    const { completeAt } = this.#memory;
    for (const known of completeAt.keys())
      if (!backups.some(({ name }) => name === known)) completeAt.delete(known);
    if (!isNew || this.#memory.fault === undefined) return;
    // Whoever has taken that backup has probably begun a chain, so start waiting again.
    if (this.isBackupDue) this.#memory.repairs[this.#memory.fault.type].count += 1;
    this.isBackupDue = false;
    this.#memory.fault = undefined;
  }

  async saveWithChain(
    info: BackupInfo,
    save: (onSnapshot: (time: number) => void) => Promise<ListedBackup>,
  ): Promise<ListedBackup> {
    const before = await this.#options.readMember();
    let chain: Chain | undefined;
    try {
      const backup = await save((time) => (chain = this.#begin({ ...info, time }, before)));
      if (chain !== undefined) chain.backup = backup;
      this.#noteComplete(backup, backup.time);
      this.noteBackups([backup, ...this.#memory.backups]);
      this.#retireBefore(backup);
      return backup;
    } catch (error) {
      if (chain !== undefined) this.#stop(chain);
      throw error;
    }
  }

  /** Starts the watch before the backup is uploaded, so that neither a slow upload nor a compaction leaves a gap. */
  #begin({ clusterId, time, revision, lastEntry }: BackupInfo, before: MemberStatus | undefined): Chain {
    const { intervalMs, signal } = this.#options;
    // Each chain is a process, so keep only the previous one until this one has its backup.
    for (const old of this.#chains.slice(0, -1)) this.#stop(old);
    const progress = { revision, completeAt: time, pieces: 0 };
    const chain: Chain = { progress, before, ended: new AbortController() };
    if (signal.aborted) return chain;
    this.#chains = [...this.#chains, chain];
    const onProgress = (next: ChainProgress): void => {
      chain.progress = next;
      if (chain.backup === undefined || chain.ended.signal.aborted) return;
      this.#noteComplete(chain.backup, next.completeAt);
      if (next.pieces > 0) this.#problem = undefined;
      this.#stopIfRetired(chain);
    };
    const start = { clusterId, time, revision, lastEntry, intervalMs };
    void this.#record(chain, start, onProgress);
    return chain;
  }

  async #record(chain: Chain, start: ChainStart, onProgress: (next: ChainProgress) => void): Promise<void> {
    const signals = { finish: this.#options.signal, kill: chain.ended.signal };
    try {
      await this.#io.record(start, onProgress, signals);
    } catch (error) {
      if (signals.finish.aborted || signals.kill.aborted) this.#stop(chain);
      else this.#fail(chain, toProblem(error).problem, error);
    }
  }

  #fail(chain: Chain, problem: string, error: unknown = problem): void {
    this.#stop(chain);
    this.#problem = problem;
    this.#options.logger.warn({ error }, "continuous backup has stopped, so a new full backup will follow");
  }

  #stop(chain: Chain): void {
    this.#chains = this.#chains.filter((each) => each !== chain);
    chain.ended.abort();
  }

  /** Returns whether the fault has lasted long enough for a backup. */
  #noteFault(type: Fault | undefined): boolean {
    const { clock, backupIntervalMs } = this.#options;
    const nowMs = clock.now();
    if (type !== this.#memory.fault?.type) this.#memory.fault = type && { type, sinceMs: nowMs };
    if (this.#memory.fault === undefined) return false;
    const repairs = this.#memory.repairs[this.#memory.fault.type];
    if (nowMs - repairs.seenMs >= STABLE_MS) repairs.count = 0;
    repairs.seenMs = nowMs;
    const waitMs = computeBackoffMs(repairs.count + 1, { minMs: REPAIR_MS, maxMs: backupIntervalMs });
    return nowMs - this.#memory.fault.sinceMs >= waitMs;
  }

  /** Returns undefined if some machine continues a good chain in this destination. Ends the chains that are superseded. */
  async #checkChains(member: MemberStatus | undefined): Promise<Fault | undefined> {
    const { askOthers, clock } = this.#options;
    for (const chain of this.#chains) this.#stopIfRetired(chain);
    const own = this.#findOwnChain();
    const isEnough = own !== undefined && !needsNewBackup(own, member);
    if (isEnough && own.backup?.name === this.#memory.backups[0]?.name) return undefined;
    let hasOtherChain = false;
    // Count a lag from before the question, because a silent machine delays all the responses.
    const askedAt = clock.date();
    for (const machine of await askOthers()) {
      const { backup: name, lagMs = Number.POSITIVE_INFINITY } = machine?.pieces ?? {};
      // A backup that this machine does not list is in another destination, or is newer than the listing.
      const backup = this.#memory.backups.find((each) => each.name === name);
      if (backup === undefined) continue;
      this.#noteComplete(backup, askedAt - lagMs);
      this.#retireBefore(backup);
      hasOtherChain = true;
    }
    // If this machine's chain is still not superseded, any other is older, and so no better.
    if (this.#findOwnChain() !== undefined) return isEnough ? undefined : "outdated";
    return hasOtherChain ? undefined : "missing";
  }

  #noteComplete({ name }: ListedBackup, time: number): void {
    const { completeAt } = this.#memory;
    completeAt.set(name, this.#findLatest([completeAt.get(name) ?? 0, time]));
  }

  /** Ignores times in the future, or a clock that was ahead would hide any lag until that time has come. */
  #findLatest(times: readonly number[]): number {
    const now = this.#options.clock.date();
    return Math.max(0, ...times.filter((time) => time <= now));
  }

  /** Returns the chain that this machine continues, unless it is behind or superseded. */
  #findOwnChain(): Chain | undefined {
    return this.#chains.findLast(
      (chain) =>
        this.#memory.backups.some(({ name }) => name === chain.backup?.name) &&
        chain.lastRevision === undefined &&
        !this.#isBehind(chain),
    );
  }

  #isBehind({ progress }: Chain): boolean {
    const { clock, intervalMs } = this.#options;
    return Math.abs(clock.date() - progress.completeAt) > intervalMs + LATE_MS.chain;
  }

  /** Lets the chains of older backups end, because this backup has a chain of its own. */
  #retireBefore(backup: ListedBackup): void {
    const findRank = (wanted: ListedBackup): number =>
      this.#memory.backups.findIndex(({ name }) => name === wanted.name);
    for (const chain of this.#chains) {
      if (chain.backup === undefined) continue;
      const rank = findRank(chain.backup);
      if (rank === -1 || rank > findRank(backup)) chain.lastRevision ??= backup.revision;
      this.#stopIfRetired(chain);
    }
  }

  /** A superseded chain goes on until it reaches the next backup, so that every moment in between can be restored. */
  #stopIfRetired(chain: Chain): void {
    const { lastRevision, progress } = chain;
    if (lastRevision !== undefined && (progress.revision >= lastRevision || this.#isBehind(chain)))
      this.#stop(chain);
  }
}

/** Pieces only hold keys, so a change of the users or their roles needs a new backup, as does a long chain. */
function needsNewBackup({ progress, before }: Chain, member: MemberStatus | undefined): boolean {
  if (progress.pieces >= PIECES_MAX) return true;
  if (before?.authRevision === undefined || member?.authRevision === undefined) return false;
  // Enabling users does not raise the auth revision.
  return member.authRevision !== before.authRevision || (member.hasUsers === true && !before.hasUsers);
}
