/** The child process that stores the pieces: the real `ChainRecorder`, with a simulated watch and destination. */
import { create } from "@bufbuild/protobuf";
import { PieceStore } from "#agent/backup/pieces/piece-store.ts";
import { ChainRecorder, type RecorderIo } from "#agent/backup/pieces/record-chain.ts";
import type { ChainId, ChainProgress, ChainStart, PieceInfo } from "#agent/rules/backups/pieces.ts";
import { raceWithAbort } from "#agent/system/abort.ts";
import { BackupError } from "#backup/backup-error.ts";
import type { Chunks } from "#backup/destination.ts";
import { EtcdError } from "#etcd-api/client/etcd-error.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { type Event, EventSchema } from "#etcd-api/proto/gen/kv_pb.ts";
import { type WatchRequest, WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { Code } from "#etcd-api/proto/rpc-error.ts";
import type { Backup } from "./backups.ts";
import { checkPiece } from "./checkers/backups-are-regular.ts";
import type { EtcdMember } from "./etcd/etcd-member.ts";
import type { Entry } from "./etcd/log.ts";
import type { Process } from "./process.ts";

const WATCH_MS = 700;
const NO_RESPONSE = new EtcdError("unknown", {
  code: Code.unavailable,
  message: "the member does not respond",
});

/** One response of the watch. */
export interface Arrival {
  /** When these revisions arrived, by the recording machine's clock. */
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
  readonly #arrivals: Arrival[] = [];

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
  }

  get isRunning(): boolean {
    return this.#process.isAlive && !this.#signal.aborted && !this.#isDead;
  }

  /** Implements `BackupWorker.record`. */
  async run(finish: AbortSignal): Promise<never> {
    const process = this.#process;
    const io: RecorderIo = {
      connect: () => Promise.resolve(this.#connect()),
      clock: { ...process.clock(), sleep: (ms) => this.#sleep(ms) },
      store: { add: (chain, piece, content) => this.#store(chain, piece, content) },
      onProgress: (progress) => this.#report(progress),
    };
    const recorder = new ChainRecorder(io, this.start);
    finish.addEventListener("abort", () => void recorder.finish());
    try {
      const recorded = recorder.run();
      return await raceWithAbort(Promise.race([recorded, this.#death.promise]), this.#signal);
    } catch (error) {
      // The agent would only log a bug in the recorder as a warning.
      if (this.isRunning && !(error instanceof BackupError)) process.world.fail(error);
      throw error;
    } finally {
      this.#isDead = true;
    }
  }

  /** Ends the process at once, so that the events which it has not stored are lost. */
  kill(): void {
    if (!this.isRunning) return;
    this.#isDead = true;
    this.#death.reject(new BackupError("continue the pieces", "its process was killed"));
  }

  #connect(): MemberConnection {
    const { host, data } = this.member;
    let startRevision = 0;
    const stream = {
      write({ requestUnion }: WatchRequest) {
        if (requestUnion.case === "createRequest") startRevision = toNumber(requestUnion.value.startRevision);
      },
      readEncoded: () => this.#watch(startRevision),
    };
    // The recorder only asks for the member's status and for the header of a read, so one response serves both.
    const call = (): Promise<object> => {
      if (!this.member.serves || host.has("watchFails")) return Promise.reject(NO_RESPONSE);
      const header = {
        revision: BigInt(data.cluster.committed.revision),
        raftTerm: BigInt(data.applied.term),
      };
      return Promise.resolve({ header, raftAppliedIndex: BigInt(data.applied.index) });
    };
    return {
      call,
      stream: () => Promise.resolve(stream),
      close: () => undefined,
    } as unknown as MemberConnection;
  }

  async *#watch(startRevision: number): AsyncGenerator<Uint8Array> {
    const { host, data } = this.member;
    for (let next = startRevision; ; await this.#sleep(WATCH_MS)) {
      if (host.has("watchFails")) throw NO_RESPONSE;
      const { revision, compactRevision } = data.applied;
      if (!this.member.takesPart || revision < next) continue;
      if (compactRevision > next) {
        host.world.states.add("chain ended by a compaction");
        yield encodeMessage(WatchResponseSchema, {
          canceled: true,
          compactRevision: BigInt(compactRevision),
        });
        return;
      }
      const entries: Entry[] = [];
      for (let entry = data.applied; entry.previous && entry.revision >= next; entry = entry.previous)
        if (entry.revision > entry.previous.revision) entries.unshift(entry);
      next = revision + 1;
      this.#noteArrival(entries);
      yield encodeMessage(WatchResponseSchema, { events: entries.map(toEvent) });
    }
  }

  /** Records when each revision has first arrived. A clock that is set back must not make a write look older. */
  #noteArrival(sent: readonly Entry[]): void {
    const last = this.#arrivals.at(-1);
    const known = last === undefined ? this.start.revision : getLastRevision(last);
    const entries = sent.filter(({ revision }) => revision > known);
    const time = Math.max(this.#process.clock().date(), (last ?? this.start).time);
    if (entries.length > 0) this.#arrivals.push({ time, entries });
  }

  async #store(chain: ChainId, piece: PieceInfo, plain: Chunks): Promise<void> {
    if (this.member.host.has("chainCrashes")) this.kill();
    const arrivals = this.#arrivals.filter(
      (each) => getLastRevision(each) >= piece.firstRevision && getLastRevision(each) <= piece.revision,
    );
    const folder = this.#process.world.getPieces(this.upload.destination);
    const store = await PieceStore.open(
      folder.open({ put: (name, content) => this.#put(name, content, arrivals) }),
    );
    await store.add(chain, piece, plain);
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

  #report(progress: ChainProgress): void {
    if (!this.isRunning) return;
    this.progress = progress;
    this.#onProgress(progress);
  }

  /** Never resolves once the chain's process has ended. */
  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#process.after(ms, () => this.isRunning && resolve()));
  }
}

function getLastRevision({ entries }: Arrival): number {
  return entries.at(-1)?.revision ?? 0;
}

function toEvent({ revision, write }: Entry): Event {
  return create(EventSchema, { kv: { key: Buffer.from(String(write)), modRevision: BigInt(revision) } });
}
