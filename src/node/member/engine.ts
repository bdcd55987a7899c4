/**
 * Turns the crank of a replica: gathers the inputs of one turn of the event loop, takes what is to be done, and gives
 * it to the disk, to the wire and to who waits for an answer. It holds no rules: those are the replica's.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { EnvironmentError, toError } from "../../lib/errors.ts";
import type { Logger } from "../../lib/logger.ts";
import { throttledLog } from "../../lib/throttled-log.ts";
import { wallClock } from "../../lib/wall-clock.ts";
import { formatId } from "../../wire/proto/member-id.ts";
import type { Request } from "../../wire/proto/request.ts";
import { RPC_ERRORS, type RpcError } from "../../wire/proto/rpc-error.ts";
import type { V3Kind, V3Requests, V3Responses } from "../../wire/proto/v3-requests.ts";
import type { NodeMetrics } from "../api/v2/node-metrics.ts";
import type { V3Config } from "../config/v3-config.ts";
import type { PeerTransport } from "../peer/ports.ts";
import type { PeerStats } from "../peer/stats.ts";
import type { ConfChangeV1 } from "../raft/conf.ts";
import { type Message, NONE, type NodeId } from "../raft/message.ts";
import { ApiError } from "../replica/api-error.ts";
import type { DiskOrder, Effect } from "../replica/effects.ts";
import type { Replica } from "../replica/replica.ts";
import type { Now } from "../replica/replica-options.ts";
import type { Caller } from "../state/auth/caller.ts";
import type { Event } from "../state/v2store/event.ts";
import type { V2Error } from "../state/v2store/v2-error.ts";
import type { V3Machine } from "../state/v3-machine.ts";
import type { SnapshotFolder } from "../storage/snap/snapshot-folder.ts";
import type { Wal } from "../storage/wal/ports.ts";
import { AppliedWaits } from "./applied-waits.ts";
import { Upkeep } from "./backend-maintenance.ts";
import { gather } from "./join-in-slices.ts";
import { Callers, stoppedError } from "./pending-answers.ts";
import { asRpc } from "./refusals.ts";
import type { StopReason } from "./stop-reason.ts";
import { Ticker } from "./ticker.ts";
import { Disk, type InstallDatabase } from "./write-queue.ts";

/** From the removal of this member to its end: so the others have heard of it (etcd waits as long). */
const REMOVAL_MS = 1_000;

/** Heartbeats may be so many intervals late before it is told. */
const LATE_HEARTBEATS = 2;

export interface EngineOptions {
  readonly replica: Replica;
  readonly memberId: NodeId;
  readonly clusterId: bigint;
  readonly heartbeatMs: number;
  readonly wal: Wal;
  readonly snapshots: SnapshotFolder;
  readonly transport: PeerTransport;
  readonly peerStats: PeerStats;
  /** What each of these members runs; undefined for one that does not answer. Never rejects. */
  readonly askVersions: AskVersions;
  readonly installDatabase: InstallDatabase;
  readonly v3: Pick<
    V3Config,
    "batchIntervalMs" | "batchLimit" | "compactionBatchLimit" | "compactionSleepMs" | "warningApplyMs"
  >;
  readonly metrics: NodeMetrics;
  readonly logger: Logger;
}

type AskVersions = (
  members: Extract<Effect, { type: "askVersions" }>["members"],
) => Promise<ReadonlyMap<NodeId, string | undefined>>;

/** For `Replica.setTime`, and its start. */
export function currentTime(): Now {
  return { monotonicMs: performance.now(), wall: BigInt(wallClock.read().earliest) * 1_000_000n };
}

export class Engine {
  readonly replica: Replica;
  readonly upkeep: Upkeep;
  /** Resolves when the cluster knows this member. */
  readonly ready: Promise<void>;
  /** Resolves when the engine cannot go on: it is to be closed. */
  readonly ending: Promise<Exclude<StopReason, { type: "asked" }>>;
  private readonly options: EngineOptions;
  private readonly disk: Disk;
  private readonly ticker: Ticker;
  private readonly log: Logger;
  private readonly warnSlow: ReturnType<typeof throttledLog>;
  private readonly callers: Callers;
  private readonly waits = new AppliedWaits();
  /** Of all who asked in this turn. */
  private linearizing: Promise<void> | undefined = undefined;
  private appliedBefore = 0;
  private readonly published = Promise.withResolvers<void>();
  private readonly ended = Promise.withResolvers<Exclude<StopReason, { type: "asked" }>>();
  private reign = new AbortController();
  private isRunning = true;
  private isTurnPlanned = false;
  private isLeaving = false;

  constructor(options: EngineOptions) {
    const { wal, snapshots, logger } = options;
    this.options = options;
    this.callers = new Callers(options.metrics);
    this.replica = options.replica;
    this.log = logger.named("etcdserver/server.go");
    this.warnSlow = throttledLog((msg, fields) => this.log.warn(msg, fields));
    this.ready = this.published.promise;
    this.ending = this.ended.promise;
    this.upkeep = new Upkeep({
      replica: this.replica,
      config: options.v3,
      metrics: options.metrics,
      failed: (error) => this.fail(error),
      logger,
    });
    this.ticker = new Ticker(options.heartbeatMs, (sinceLastMs) => this.tick(sinceLastMs));
    this.disk = new Disk(wal, snapshots, options.installDatabase, {
      written: (order, v3) => {
        if (v3 === undefined) this.input((replica) => replica.written(order));
        else this.input((replica) => this.installed(replica, order, v3));
      },
      saved: ({ index }, seconds) => {
        options.metrics.snapshotSynced(seconds);
        this.log.info("saved snapshot", { "snapshot-index": index });
        this.input((replica) => replica.snapshotSaved(index));
      },
      failed: (error) => this.fail(error),
    });
  }

  /** Does what the log says at once, and goes on from there. */
  start(): void {
    this.upkeep.start();
    this.ticker.start();
    this.input(() => undefined);
  }

  /** False when it has ended, or is about to. */
  get isUp(): boolean {
    return this.isRunning;
  }

  /** Through the log. @throws ApiError */
  propose(request: Omit<Request, "id">, timeoutMs?: number): Promise<Event | V2Error> {
    // No function of its own for each: this is the hot path.
    if (!this.isRunning) return Promise.reject(stoppedError());
    this.planTurn();
    return this.callers.applied(this.replica.propose(request, timeoutMs));
  }

  /** A request of the v3 API, through the log. @throws RpcError */
  proposeV3<K extends V3Kind>(
    kind: K,
    request: V3Requests[K],
    caller?: Caller,
    timeoutMs?: number,
  ): Promise<V3Responses[K]> {
    if (!this.isRunning) return Promise.reject(RPC_ERRORS.stopped);
    this.planTurn();
    const ticket = this.replica.proposeV3(kind, request, caller, timeoutMs);
    // The kind of an answer is that of what was asked.
    return this.callers.responded(ticket) as Promise<V3Responses[K]>;
  }

  /** As `linearize`, for all who ask in this turn of the event loop together. @throws RpcError */
  linearizeTogether(): Promise<void> {
    this.linearizing ??= asRpc(this.linearize());
    return this.linearizing;
  }

  /** Resolves when the entry of `index` is applied here. @throws RpcError stopped; `late` after so long. */
  waitApplied(index: number, timeoutMs: number, late: RpcError): Promise<void> {
    if (!this.isRunning) return Promise.reject(RPC_ERRORS.stopped);
    if (this.replica.applied >= index) return Promise.resolve();
    return this.waits.wait(index, timeoutMs, late);
  }

  /** @throws ApiError */
  async changeMembers(change: Pick<ConfChangeV1, "type" | "nodeId" | "context">): Promise<void> {
    await this.ask((replica) => replica.proposeConfChange(change));
  }

  /** @throws ApiError */
  async linearize(timeoutMs?: number): Promise<void> {
    try {
      await this.ask((replica) => replica.readIndex(timeoutMs));
    } catch (error) {
      const isLate = error instanceof ApiError && error.reason === "timeout";
      if (isLate) this.options.metrics.readIndexSlow();
      else this.options.metrics.readIndexFailed();
      throw error;
    }
  }

  deliver(m: Message): void {
    this.input((replica) => replica.step(m));
  }

  reportUnreachable(id: NodeId): void {
    this.input((replica) => replica.reportUnreachable(id));
  }

  reportSnapshot(id: NodeId, result: "finished" | "failed"): void {
    this.input((replica) => replica.reportSnapshot(id, result));
  }

  transferLeadership(to: NodeId): void {
    this.input((replica) => replica.transferLeadership(to));
  }

  campaign(): void {
    this.input((replica) => replica.campaign());
  }

  /** Lets the clock of elections run ahead: a member that starts has no leader to wait for. */
  advanceTicks(count: number): void {
    this.input((replica) => {
      for (let tick = 0; tick < count; tick += 1) replica.tick();
    });
  }

  /** Removes old files; 0 keeps all. */
  purge(walsMax: number, snapshotsMax: number): void {
    if (this.isRunning) this.disk.purge(walsMax, snapshotsMax);
  }

  /** Aborted when there is another leader, or none. Unlike a promise it forgets who no longer waits for it. */
  get sameLeader(): AbortSignal {
    return this.reign.signal;
  }

  /** Resolves then, or when so much time has passed. */
  async leaderChangeOr(ms: number): Promise<void> {
    await sleep(ms, undefined, { signal: this.sameLeader }).catch(() => undefined);
  }

  /** This member was removed from the cluster: as far as the log says, or as the others do. */
  removed(): void {
    if (!this.isRunning || this.isLeaving) return;
    this.isLeaving = true;
    this.log.warn("the member has been permanently removed from the cluster", {
      "local-member-id": formatId(this.options.memberId),
    });
    setTimeout(() => this.end({ type: "removed" }), REMOVAL_MS);
  }

  /** Answers all who wait, and waits for what is on its way to the disk. */
  async close(): Promise<void> {
    this.isRunning = false;
    this.ticker.stop();
    this.upkeep.stop();
    this.callers.stop();
    this.waits.stop();
    // Those who wait for a leader look again, and see that there will be none.
    this.reign.abort();
    await this.options.transport.close();
    try {
      await this.disk.close();
    } catch (error) {
      this.log.error("failed to close the log", { error });
    }
    await this.upkeep.close();
  }

  private async ask(input: (replica: Replica) => number): Promise<void> {
    if (!this.isRunning) throw stoppedError();
    this.planTurn();
    await this.callers.done(input(this.replica));
  }

  private input(give: (replica: Replica) => void): void {
    if (!this.isRunning) return;
    try {
      this.planTurn();
      give(this.replica);
    } catch (error) {
      this.fail(error);
    }
  }

  /** One turn for all that comes in this turn of the event loop: one write, and one sync, for all of it. */
  private planTurn(): void {
    if (this.isTurnPlanned) return;
    this.isTurnPlanned = true;
    this.replica.setTime(currentTime());
    setImmediate(() => this.turn());
  }

  private turn(): void {
    this.isTurnPlanned = false;
    this.linearizing = undefined;
    if (!this.isRunning) return;
    const start = performance.now();
    try {
      const effects = this.replica.takeEffects();
      if (this.replica.applied !== this.appliedBefore) this.applied();
      for (const effect of effects) this.perform(effect);
    } catch (error) {
      this.fail(error);
    }
    const took = performance.now() - start;
    const { warningApplyMs } = this.options.v3;
    if (took < warningApplyMs) return;
    this.options.metrics.slowApply();
    this.warnSlow("apply request took too long", {
      took: `${took.toFixed(3)}ms`,
      "expected-duration": `${warningApplyMs}ms`,
    });
  }

  private tick(sinceLastMs: number): void {
    const { heartbeatMs, metrics, memberId } = this.options;
    const exceeded = sinceLastMs - LATE_HEARTBEATS * heartbeatMs;
    if (exceeded > 0 && this.replica.leader === memberId) {
      metrics.heartbeatSendFailed();
      this.warnSlow(
        "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
        { "heartbeat-interval": `${heartbeatMs}ms`, "exceeded-duration": `${exceeded.toFixed(3)}ms` },
      );
    }
    this.input((replica) => replica.tick());
    this.waits.look(this.replica.applied);
  }

  private perform(effect: Effect): void {
    const { transport } = this.options;
    switch (effect.type) {
      case "write":
        if (effect.order.snapshot !== undefined) this.options.metrics.snapshotApplying(true);
        this.disk.write(effect.order);
        break;
      case "send":
        transport.send(effect.messages);
        break;
      case "answers":
        this.callers.answer(effect.answers);
        break;
      case "sendSnapshot":
        this.sendSnapshot(effect.message);
        break;
      case "gatherSnapshot":
        if (effect.isForPeers) this.upkeep.peerDatabases.take(effect.index, this.replica.v3.backend);
        void this.gatherSnapshot(effect.pieces);
        break;
      case "dropSnapshot":
        this.upkeep.peerDatabases.drop(effect.index);
        break;
      case "compact":
        this.upkeep.compacted(effect.revision, effect.before);
        break;
      case "saveSnapshot":
        this.saveSnapshot(effect);
        break;
      case "release":
        this.disk.release(effect.index);
        break;
      case "addPeer":
        transport.addPeer(effect.id, effect.peerUrls);
        break;
      case "updatePeer":
        transport.updatePeer(effect.id, effect.peerUrls);
        break;
      case "removePeer":
        transport.removePeer(effect.id);
        break;
      case "resetPeers":
        this.resetPeers(effect);
        break;
      case "leader":
        this.leaderChanged(effect);
        break;
      case "published":
        this.log.info("published local member to cluster through raft", {
          "local-member-id": formatId(this.options.memberId),
          "cluster-id": formatId(this.options.clusterId),
        });
        this.published.resolve();
        break;
      case "askVersions":
        void this.lookAtVersions(effect.members);
        break;
      case "clusterVersion":
        this.versionChanged(effect);
        break;
      case "versionTooLow":
        this.end({ type: "failed", error: versionTooLow(effect.clusterVersion) });
        break;
      case "removed":
        this.removed();
        break;
      default:
        effect satisfies never;
    }
  }

  private sendSnapshot(m: Message): void {
    const { snapshot } = m;
    if (snapshot === undefined) return;
    this.options.transport.sendSnapshot(m, () => this.upkeep.peerDatabases.read(snapshot.index));
  }

  private async gatherSnapshot(pieces: Iterable<Uint8Array>): Promise<void> {
    try {
      const data = await gather(pieces);
      this.input((replica) => replica.snapshotGathered(data));
    } catch (error) {
      this.fail(error);
    }
  }

  private saveSnapshot({ snapshot }: Extract<Effect, { type: "saveSnapshot" }>): void {
    const { index, term } = snapshot;
    this.log.info("triggering snapshot", {
      "local-member-id": formatId(this.options.memberId),
      "local-member-snapshot-index": index,
      "local-member-snapshot-term": term,
    });
    this.disk.saveSnapshot(snapshot, this.upkeep.makeDurable());
  }

  /** A snapshot of the leader is stored. */
  private installed(replica: Replica, order: DiskOrder, v3: V3Machine): void {
    const replaced = this.upkeep.replacing();
    replica.written(order, v3);
    replaced();
    this.options.metrics.snapshotApplying(false);
  }

  /** Something was applied in this turn. */
  private applied(): void {
    this.appliedBefore = this.replica.applied;
    this.upkeep.applied();
    this.waits.look(this.appliedBefore);
  }

  private resetPeers({ index, members }: Extract<Effect, { type: "resetPeers" }>): void {
    const { transport, memberId } = this.options;
    this.log.info("applied snapshot", { "snapshot-index": index });
    transport.removeAllPeers();
    for (const { id, peerUrls } of members) if (id !== memberId) transport.addPeer(id, peerUrls);
  }

  private leaderChanged({ leader, isSelf }: Extract<Effect, { type: "leader" }>): void {
    const { metrics, peerStats } = this.options;
    if (leader !== NONE) metrics.leaderChanged();
    if (isSelf) peerStats.becameLeader(Date.now());
    const { reign } = this;
    this.reign = new AbortController();
    reign.abort();
  }

  private async lookAtVersions(members: Parameters<AskVersions>[0]): Promise<void> {
    const versions = await this.options.askVersions(members);
    this.input((replica) => replica.versionsSeen(versions));
  }

  private versionChanged({ from, to }: Extract<Effect, { type: "clusterVersion" }>): void {
    const fields = {
      "cluster-id": formatId(this.options.clusterId),
      "local-member-id": formatId(this.options.memberId),
    };
    if (from === undefined)
      this.log.info("set initial cluster version", { ...fields, "cluster-version": to });
    else this.log.info("updated cluster version", { ...fields, from, to });
  }

  private fail(error: unknown): void {
    this.end({ type: "failed", error: toError(error) });
  }

  private end(reason: Exclude<StopReason, { type: "asked" }>): void {
    this.isRunning = false;
    this.ended.resolve(reason);
  }
}

function versionTooLow(clusterVersion: string): EnvironmentError {
  return new EnvironmentError(
    "version_too_low",
    `invalid downgrade; server version is lower than determined cluster version: the cluster speaks ${clusterVersion}; ` +
      "run a version that is as new",
  );
}
