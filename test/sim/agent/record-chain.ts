/** Models the child process that watches a member and stores the pieces. It takes the same steps as `ChainRecorder`. */
import { encodeRecord } from "#agent/backup/pieces/piece-format.ts";
import { BackupError } from "#agent/rules/backups/backup-status.ts";
import type { ChainProgress, ChainStart, HistoryPoint } from "#agent/rules/backups/pieces.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import type { Backup } from "./backups.ts";
import { checkPiece } from "./checkers/backups-are-regular.ts";
import type { EtcdMember } from "./etcd/etcd-member.ts";
import type { Entry } from "./etcd/log.ts";
import type { Process } from "./process.ts";

const WATCH_MS = 700;
const RETRY = { minMs: 1000, maxMs: 10_000 };

/** One response of the watch. */
export interface Arrival {
  /** When the watch had last caught up, and when these revisions arrived, by the recording machine's clock. */
  readonly since: number;
  readonly time: number;
  /** One entry for each revision, the oldest first. */
  readonly entries: readonly Entry[];
}

/** The backup to which a chain belongs, from its snapshot on. */
export interface Upload {
  readonly destination: readonly Backup[];
  /** The cluster's auth revision when the agent decided on the backup, and the one in the snapshot. */
  readonly authRevisions: { readonly before: number; readonly saved: number };
  isUnderWay: boolean;
  backup?: Backup;
}

export class Chain {
  readonly member: EtcdMember;
  readonly start: ChainStart;
  readonly upload: Upload;
  progress: ChainProgress;
  readonly #process: Process;
  readonly #signal: AbortSignal;
  readonly #onProgress: (progress: ChainProgress) => void;
  readonly #death = Promise.withResolvers<never>();
  #isDead = false;
  #open: Arrival[] = [];
  #received: Pick<HistoryPoint, "time" | "revision">;
  #awaited: HistoryPoint | undefined;
  #reached: HistoryPoint;
  #caughtUpAt: number;
  #isCompacted = false;

  constructor(
    { member, process, upload }: { member: EtcdMember; process: Process; upload: Upload },
    start: ChainStart,
    onProgress: (progress: ChainProgress) => void,
    signal: AbortSignal,
  ) {
    this.member = member;
    this.start = start;
    this.upload = upload;
    this.progress = { revision: start.revision, completeAt: start.time, pieces: 0 };
    this.#process = process;
    this.#signal = signal;
    this.#onProgress = onProgress;
    this.#received = start;
    this.#reached = start;
    this.#caughtUpAt = start.time;
  }

  get isRunning(): boolean {
    return this.#process.isAlive && !this.#signal.aborted && !this.#isDead;
  }

  /** Implements `ChainIo.record`. */
  run(): Promise<never> {
    this.#keepWatching();
    return Promise.race([this.#keepStoring(), this.#death.promise]).finally(() => (this.#isDead = true));
  }

  /** Ends the process at once, so that the events which it has not stored are lost. */
  kill(): void {
    if (!this.isRunning) return;
    this.#isDead = true;
    this.#death.reject(new BackupError("continue the pieces", "its process was killed"));
  }

  async #keepStoring(): Promise<never> {
    for (;;) {
      await this.#sleep(this.start.intervalMs);
      if (this.member.host.has("chainCrashes")) this.kill();
      this.#catchUp();
      const isCompacted = this.#isCompacted;
      await this.#storePiece();
      if (!isCompacted) continue;
      this.#process.world.states.add("chain ended by a compaction");
      throw new BackupError("continue the pieces", "the next changes have been compacted");
    }
  }

  #keepWatching(): void {
    if (!this.isRunning) return;
    this.#receive();
    const { serves, data } = this.member;
    if (serves && this.#received.revision >= data.cluster.committed.revision)
      this.#caughtUpAt = this.#process.clock().date();
    this.#process.after(WATCH_MS, () => this.#keepWatching());
  }

  #receive(): void {
    const { host, data, takesPart } = this.member;
    if (!takesPart || host.has("watchFails")) return;
    const before = this.#received.revision;
    this.#isCompacted ||= data.applied.compactRevision > before;
    if (this.#isCompacted || data.applied.revision <= before) return;
    const entries: Entry[] = [];
    for (let entry = data.applied; entry.previous && entry.revision > before; entry = entry.previous)
      if (entry.revision > entry.previous.revision) entries.unshift(entry);
    // Only a script skips revisions. The real recorder ends there too.
    if (entries.length < data.applied.revision - before) return this.kill();
    const time = Math.max(this.#process.clock().date(), this.#received.time);
    this.#received = { time, revision: data.applied.revision };
    this.#open.push({ since: this.#caughtUpAt, time, entries });
  }

  #catchUp(): void {
    const { host, data, serves } = this.member;
    if (serves && !host.has("watchFails")) {
      const { term, index } = data.applied;
      const { revision } = data.cluster.committed;
      this.#awaited ??= { time: this.#process.clock().date(), revision, lastEntry: { term, index } };
    }
    this.#receive();
  }

  async #storePiece(): Promise<void> {
    // The real recorder also waits a moment for the watch to reach the revision that it has read.
    if (this.#received.revision < (this.#awaited?.revision ?? 0)) await this.#sleep(WATCH_MS);
    if (this.#awaited !== undefined && this.#received.revision >= this.#awaited.revision) {
      this.#reached = this.#awaited;
      this.#awaited = undefined;
    }
    const arrivals = this.#open;
    const { time: completeAt, lastEntry } = this.#reached;
    const { time, revision } = this.#received;
    const piece = { time, firstRevision: this.progress.revision + 1, revision, lastEntry };
    this.#open = [];
    const folder = this.#process.world.getPieces(this.upload.destination);
    const store = folder.open({ put: (name, content) => this.#put(name, content, arrivals) });
    for (let failures = 1; arrivals.length > 0; failures++) {
      try {
        await store.add(this.start, piece, arrivals.flatMap(encodeArrival));
        break;
      } catch (error) {
        if (!(error instanceof BackupError) || !this.isRunning) throw error;
        this.#report({ problem: error.problem });
        await this.#sleep(computeBackoffMs(failures, RETRY));
      }
    }
    const pieces = this.progress.pieces + (arrivals.length > 0 ? 1 : 0);
    const hasAdvanced = completeAt !== this.progress.completeAt;
    this.#report({ revision, completeAt, pieces, ...(hasAdvanced && { problem: undefined }) });
  }

  async #put(name: string, content: Buffer, arrivals: readonly Arrival[]): Promise<void> {
    const { host } = this.member;
    const { world } = host;
    await this.#sleep(world.random.between(5, 100));
    while (host.has("bucketHangs") || host.has("piecesHang")) await this.#sleep(1000);
    if (host.has("bucketReadOnly") || host.has("piecesDenied") || world.shouldInject("failedPiece", 150))
      throw new Error("access is denied");
    const folder = world.getPieces(this.upload.destination);
    const piece = { name, chain: this, arrivals, content, isDamaged: false };
    checkPiece(piece);
    folder.pieces.set(name, piece);
    folder.noteStored(this.start.clusterId, arrivals.at(-1)?.entries.at(-1)?.revision ?? 0);
    if (world.shouldInject("lostPieceResponse", 100)) throw new Error("the connection was reset");
  }

  #report(change: Partial<ChainProgress>): void {
    if (!this.isRunning) return;
    this.progress = { ...this.progress, ...change };
    this.#onProgress(this.progress);
  }

  async #sleep(ms: number): Promise<void> {
    await this.#process.sleep(ms, this.#signal);
    if (this.#isDead) await this.#death.promise;
  }
}

function encodeArrival({ since, time, entries }: Arrival): readonly Uint8Array[] {
  const body = Buffer.from(JSON.stringify(entries.map(({ revision, write }) => ({ revision, write }))));
  return encodeRecord({ type: "events", since, time, revision: entries.at(-1)?.revision ?? 0, body });
}
