/**
 * Watches all keys of a member, and stores the events as the pieces of one backup. It runs in a child process, for as
 * long as the chain lasts.
 */
import type { Clock } from "#agent/machine.ts";
import type { ChainProgress, ChainStart, HistoryPoint } from "#agent/rules/backups/pieces.ts";
import { BackupError } from "#backup/backup-error.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { decodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { Lease, Maintenance, Watch, WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { getErrorMessage, isExpectedError } from "#lib/errors.ts";
import { computeBackoffMs } from "#lib/limits/backoff.ts";
import { readClusterHead } from "../save-snapshot.ts";
import { encodeLeaseRecord, encodeRecord, readEvents } from "./piece-format.ts";
import type { PieceStore } from "./piece-store.ts";

/**
 * The limit for one watch response, which holds at least one whole revision. We do not let etcd split responses, because
 * the time that it needs for that grows with the square of the number of events.
 */
export const RESPONSE_BYTES_MAX = 128 * 1024 * 1024;
/**
 * A piece is stored early once it has the first size. If it exceeds the second size while the piece before it is still
 * being stored, the chain ends.
 */
const PIECE_BYTES = { full: 8 * 1024 * 1024, max: 64 * 1024 * 1024 };
/** Roughly the memory that a response needs beside its own bytes. */
const RESPONSE_OVERHEAD_BYTES = 300;
const POLL_MS = 100;
/** How often to check that the watch keeps up. */
const CHECK_MS = 1000;
const CALL_TIMEOUT_MS = 2000;
const RECONNECT_MS = 500;
const RETRY = { minMs: 1000, maxMs: 10_000 };
/** How many leases are looked up at once. */
const LOOKUPS_MAX = 8;
/** How long a piece waits for the TTLs of its leases: long enough for an election, unless the chain has ended. */
const LOOKUP_WAIT_MS = { normal: 10_000, ended: 500 };
/** A stopping member still acknowledges writes while it hands over the leadership, so the watch waits for a quiet moment. */
const DRAIN_MS = { quiet: 300, max: 1500 };

const ALL_KEYS = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

export interface RecorderIo {
  readonly connect: () => Promise<MemberConnection>;
  readonly clock: Clock;
  readonly store: Pick<PieceStore, "add">;
  readonly onProgress: (progress: ChainProgress) => void;
}

/** The events that have not been stored yet. */
interface OpenPiece {
  readonly records: Uint8Array[];
  /** The TTL in seconds of each lease that the events name. It is 0 if the lease has ended, and undefined until it is known. */
  readonly leases: Map<bigint, number | undefined>;
  /** Set once the piece no longer waits for its leases. */
  isClosed?: boolean;
  bytes: number;
}

const openPiece = (): OpenPiece => ({ records: [], leases: new Map(), bytes: 0 });

export class ChainRecorder {
  readonly #io: RecorderIo;
  readonly #start: ChainStart;
  readonly #lookups: Promise<unknown>[] = [];
  #member: MemberConnection | undefined;
  #open = openPiece();
  /** The last revision that has arrived, and when it did. */
  #received: Pick<HistoryPoint, "time" | "revision">;
  /** The last state of the cluster that the watch is known to have reached. */
  #reached: HistoryPoint;
  #progress: ChainProgress;
  /** Why the watch has ended. */
  #end: { readonly error: unknown } | undefined;
  #isFinishing = false;

  constructor(io: RecorderIo, start: ChainStart) {
    this.#io = io;
    this.#start = start;
    this.#received = start;
    this.#reached = start;
    this.#progress = { revision: start.revision, completeAt: start.time, pieces: 0 };
  }

  /**
   * Runs until the chain cannot go on without a gap, and stores everything that has arrived before it rejects.
   * @throws BackupError
   */
  async run(): Promise<never> {
    Promise.all([this.#keepWatching(), this.#keepChecking()]).catch(
      (error: unknown) => (this.#end ??= { error }),
    );
    const { intervalMs } = this.#start;
    const { now, sleep } = this.#io.clock;
    for (let dueMs = now() + intervalMs; ;) {
      while (now() < dueMs && this.#open.bytes < PIECE_BYTES.full && this.#end === undefined)
        await sleep(Math.min(POLL_MS, Math.max(0, dueMs - now())));
      dueMs = now() + intervalMs;
      const end = this.#end;
      await this.#storePiece();
      if (end !== undefined) throw end.error;
    }
  }

  /**
   * Ends the chain because its member stops. It never connects again, because the member's next run may have another
   * history, for example after its disk was rolled back.
   */
  async finish(): Promise<void> {
    const { now, sleep } = this.#io.clock;
    this.#isFinishing = true;
    const untilMs = now() + DRAIN_MS.max;
    for (let seen = 0; seen !== this.#received.revision && now() < untilMs; await sleep(DRAIN_MS.quiet))
      seen = this.#received.revision;
    this.#end ??= { error: createEndError("its process was told to stop") };
    // An open watch would hold up etcd's shutdown.
    this.#member?.close();
    this.#report({});
  }

  async #keepWatching(): Promise<void> {
    for (; !this.#isFinishing; await this.#io.clock.sleep(RECONNECT_MS)) {
      try {
        this.#member = await this.#io.connect();
        await this.#watch(this.#member);
      } catch (error) {
        if (error instanceof RpcError && error.code === Code.resourceExhausted)
          throw createEndError(
            `the changes after revision ${this.#received.revision} are too large for a piece`,
          );
        if (error instanceof BackupError || !(error instanceof RpcError || isExpectedError(error)))
          throw error;
        this.#report({ problem: `cannot watch the member: ${getErrorMessage(error)}` });
      } finally {
        this.#member?.close();
        this.#member = undefined;
      }
    }
  }

  async #watch(member: MemberConnection): Promise<void> {
    // A stream does not log in by itself, so make an ordinary call first.
    await readClusterHead(member);
    const stream = await member.stream(Watch.method.watch, new AbortController().signal);
    // Start at a revision that we already have. Older releases of etcd accept a watch at the compacted revision, and
    // then silently leave out its deletions.
    const value = { ...ALL_KEYS, startRevision: BigInt(this.#received.revision) };
    stream.write({ requestUnion: { case: "createRequest", value } });
    // The responses stay encoded, because that is how they are stored.
    for await (const response of stream.readEncoded()) {
      if (this.#end !== undefined) return;
      this.#receive(response);
    }
  }

  /** @throws BackupError if the chain must end before this response. */
  #receive(response: Uint8Array): void {
    const before = this.#received.revision;
    if (this.#open.bytes > PIECE_BYTES.max)
      throw createEndError("the cluster changes faster than the destination stores the pieces");
    let revision: number | undefined;
    for (const { kv, revision: next } of readEvents(response)) {
      revision ??= before;
      if (next <= before) continue;
      if (next !== revision && next !== revision + 1)
        throw createEndError(`the member has sent revision ${next} after ${revision}`);
      revision = next;
      if (kv.lease !== 0n) this.#lookUpLease(kv.lease);
    }
    if (revision === undefined) checkNotCanceled(response, before);
    if (revision === undefined || revision === before) return;
    // If the clock is set back, keep the later time, so that a restore never takes a write for older than it is.
    const time = Math.max(this.#io.clock.date(), this.#received.time);
    this.#received = { time, revision };
    const since = this.#reached.time;
    this.#open.records.push(...encodeRecord({ type: "events", since, time, revision, body: response }));
    this.#open.bytes += response.length + RESPONSE_OVERHEAD_BYTES;
  }

  /** Asks for a lease's TTL at once, because a short lease has ended by the time that its piece is stored. */
  #lookUpLease(id: bigint): void {
    const piece = this.#open;
    if (piece.leases.has(id)) return;
    piece.leases.set(id, undefined);
    const previous = this.#lookups.length === LOOKUPS_MAX ? this.#lookups.shift() : undefined;
    this.#lookups.push(Promise.resolve(previous).then(() => this.#readLease(id, piece)));
  }

  /** Retries for as long as the piece waits, because only the leader knows a lease, and there may be an election. */
  async #readLease(id: bigint, piece: OpenPiece): Promise<void> {
    for (; !piece.isClosed; await this.#io.clock.sleep(RECONNECT_MS)) {
      const call = this.#member?.call(Lease.method.leaseTimeToLive, { ID: id }, getDeadline());
      const response = await call?.catch(() => undefined);
      if (response !== undefined)
        return void piece.leases.set(id, Math.max(0, toNumber(response.grantedTTL)));
    }
  }

  /** Waits for the piece's lookups, and returns the records of the leases that have not ended. */
  async #closeLeases(piece: OpenPiece): Promise<readonly Uint8Array[]> {
    const { now, sleep } = this.#io.clock;
    const sinceMs = now();
    const mayWait = (): boolean => now() - sinceMs < LOOKUP_WAIT_MS[this.#end ? "ended" : "normal"];
    while ([...piece.leases.values()].includes(undefined) && mayWait()) await sleep(POLL_MS);
    piece.isClosed = true;
    return [...piece.leases].flatMap(([id, ttl]) => (ttl === 0 ? [] : encodeLeaseRecord(id, ttl)));
  }

  /**
   * Keeps reading the cluster's revision, and waiting for the watch to get there. Silence alone would not show whether
   * the cluster is idle or the watch is stuck.
   */
  async #keepChecking(): Promise<void> {
    const { sleep } = this.#io.clock;
    for (; this.#end === undefined; await sleep(CHECK_MS)) {
      const head = await this.#readHead();
      if (head === undefined) continue;
      while (this.#received.revision < head.revision && this.#end === undefined) await sleep(POLL_MS);
      if (this.#received.revision >= head.revision) this.#reached = head;
    }
  }

  /** Reads the log index before the revision, so that the revision includes every write up to that index. */
  async #readHead(): Promise<HistoryPoint | undefined> {
    const member = this.#member;
    if (member === undefined) return undefined;
    try {
      const time = this.#io.clock.date();
      const { raftAppliedIndex } = await member.call(Maintenance.method.status, {}, getDeadline());
      const { revision, term } = await readClusterHead(member);
      return { time, revision, lastEntry: { term, index: toNumber(raftAppliedIndex) } };
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      this.#report({ problem: `cannot read the member's revision: ${error.message}` });
      return undefined;
    }
  }

  /** Stores the open piece, unless it is empty, and retries until that succeeds. */
  async #storePiece(): Promise<void> {
    const open = this.#open;
    const { records } = open;
    const { time: completeAt, lastEntry } = this.#reached;
    const { time, revision } = this.#received;
    const piece = { time, firstRevision: this.#progress.revision + 1, revision, lastEntry };
    this.#open = openPiece();
    const content = records.concat(await this.#closeLeases(open));
    for (let failures = 1; records.length > 0; failures++) {
      try {
        await this.#io.store.add(this.#start, piece, content);
        break;
      } catch (error) {
        if (!(error instanceof BackupError)) throw error;
        this.#report({ problem: error.problem });
        await this.#io.clock.sleep(computeBackoffMs(failures, RETRY));
      }
    }
    const pieces = this.#progress.pieces + (records.length > 0 ? 1 : 0);
    const hasAdvanced = completeAt !== this.#progress.completeAt;
    this.#report({ revision, completeAt, pieces, ...(hasAdvanced && { problem: undefined }) });
  }

  #report(change: Partial<ChainProgress>): void {
    this.#progress = { ...this.#progress, ...change, receivedRevision: this.#received.revision };
    this.#io.onProgress(this.#progress);
  }
}

function getDeadline(): number {
  return performance.now() + CALL_TIMEOUT_MS;
}

/** @param response Has no events. @throws BackupError */
function checkNotCanceled(response: Uint8Array, revision: number): void {
  const { canceled, compactRevision, cancelReason } = decodeMessage(WatchResponseSchema, response);
  if (compactRevision > 0n)
    throw createEndError(`the changes after revision ${revision} have been compacted`);
  if (canceled) throw createEndError(`the member has canceled the watch: ${cancelReason}`);
}

function createEndError(reason: string): BackupError {
  return new BackupError("continue the pieces", reason);
}
