/**
 * Drives a replica. It batches the inputs of one turn of the event loop, then performs the resulting effects on the
 * disk, the transport and the pending requests. The rules are in the replica.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import type { Member } from "#etcd-api/peers/member.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { Request } from "#etcd-api/proto/request.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { V3Kind, V3RequestInits, V3Responses } from "#etcd-api/proto/v3-requests.ts";
import { versionTooLowError } from "#etcd-core/cluster/version.ts";
import type { V3Config } from "#etcd-core/config/v3-config.ts";
import type { SnapshotFolder } from "#etcd-core/snap/snapshot-folder.ts";
import type { AuthCaller } from "#etcd-core/state/auth/caller.ts";
import type { WatchHub } from "#etcd-core/state/mvcc/watch-hub.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import type { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import type { V3Machine } from "#etcd-core/state/v3-machine.ts";
import type { Wal } from "#etcd-core/wal/interfaces.ts";
import { toError } from "#lib/errors.ts";
import { ownLane } from "#lib/limits/scheduler.ts";
import { concatInSteps } from "#lib/limits/steps.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { createThrottledLog } from "#lib/log/throttled-log.ts";
import { wallClock } from "#lib/time/wall-clock.ts";
import type { ConfChangeV1 } from "#raft/conf.ts";
import { NONE, type NodeId } from "#raft/message.ts";
import type { V3Node } from "../api/v3/v3-node.ts";
import { withRpcErrors } from "../api/v3/with-rpc-errors.ts";
import type { PeerStats } from "../peer/stats.ts";
import type { PeerTransport } from "../peer/transport.ts";
import { ApiError } from "../replica/api-error.ts";
import type { DiskWrite, Effect } from "../replica/effects.ts";
import type { Replica } from "../replica/replica.ts";
import type { Now } from "../replica/replica-options.ts";
import { getRequestTimeoutMs } from "../replica/requests.ts";
import { AppliedWaits } from "./applied-waits.ts";
import type { FetchVersions } from "./fetch-versions.ts";
import { BackendMaintenance } from "./maintenance/backend-maintenance.ts";
import type { NodeMetrics } from "./node-metrics.ts";
import { ReplicaView } from "./replica-view.ts";
import { Ticker } from "./ticker.ts";
import { stoppedError, TicketPromises } from "./ticket-promises.ts";
import { type InstallDatabase, WriteQueue } from "./write-queue.ts";

/** How long a removed member keeps running, so that its peers learn of the removal. etcd waits as long. */
const REMOVAL_MS = 1_000;

/** A warning is logged when ticks are more than this many heartbeat intervals apart. */
const LATE_HEARTBEATS = 2;

export interface EngineOptions {
  readonly replica: Replica;
  readonly memberId: NodeId;
  readonly clusterId: bigint;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly wal: Wal;
  readonly snapshots: SnapshotFolder;
  readonly transport: PeerTransport;
  readonly peerStats: PeerStats;
  readonly fetchVersions: FetchVersions;
  readonly installDatabase: InstallDatabase;
  readonly v3: V3Config;
  readonly metrics: NodeMetrics;
  readonly logger: Logger;
}

/** Why a node stopped. Only `failed` (the disk, a version that is too low, or a bug) leads to exit code 1. */
export type StopReason =
  | { readonly type: "requested" }
  | { readonly type: "removed" }
  | { readonly type: "failed"; readonly error: Error };

/** Returns monotonic milliseconds, and the earliest possible time of day in nanoseconds since 1970. */
export function readCurrentTime(): Now {
  return { monotonicMs: performance.now(), wall: BigInt(wallClock.read().earliest) * 1_000_000n };
}

export class Engine extends ReplicaView implements V3Node {
  readonly requestTimeoutMs: number;
  readonly electionTimeoutMs: number;
  readonly transport: PeerTransport;
  readonly peerStats: PeerStats;
  readonly watches: WatchHub;
  readonly database: BackendMaintenance;
  /** Resolves when this member has published its attributes to the cluster. */
  readonly ready: Promise<void>;
  /** Resolves when the engine cannot continue and must be closed. */
  readonly ending: Promise<StopReason>;
  readonly #options: EngineOptions;
  readonly #disk: WriteQueue;
  readonly #ticker: Ticker;
  readonly #log: Logger;
  readonly #warnSlow: ReturnType<typeof createThrottledLog>;
  readonly #promises: TicketPromises;
  readonly #waits = new AppliedWaits();
  /** The read index request that all v3 reads of this turn share. */
  #linearizing: Promise<void> | undefined = undefined;
  #appliedBefore = 0;
  #readsBefore = 0;
  readonly #published = Promise.withResolvers<void>();
  readonly #ended = Promise.withResolvers<StopReason>();
  #leaderChange = new AbortController();
  #isRunning = true;
  #isTurnScheduled = false;
  #isLeaving = false;

  constructor(options: EngineOptions) {
    super(options);
    const { wal, snapshots, logger } = options;
    this.#options = options;
    this.#promises = new TicketPromises(options.metrics);
    this.requestTimeoutMs = getRequestTimeoutMs(options.electionMs);
    this.electionTimeoutMs = options.electionMs;
    this.transport = options.transport;
    this.peerStats = options.peerStats;
    this.#log = logger.child({ caller: "node/member/engine" });
    this.#warnSlow = createThrottledLog((fields, msg) => this.#log.warn(fields, msg));
    this.ready = this.#published.promise;
    this.ending = this.#ended.promise;
    this.database = new BackendMaintenance({
      replica: this.replica,
      config: options.v3,
      metrics: options.metrics,
      failed: (error) => this.#fail(error),
      logger,
    });
    this.watches = this.database.watches;
    this.#ticker = new Ticker(options.heartbeatMs, (sinceLastMs) => this.#tick(sinceLastMs));
    this.#disk = new WriteQueue(wal, snapshots, options.installDatabase, {
      onWritten: (write, v3) => {
        if (v3 === undefined) this.input((replica) => replica.onWritten(write));
        else this.input((replica) => this.#onSnapshotInstalled(replica, write, v3));
      },
      onSaved: ({ index }, seconds) => {
        options.metrics.snapshotSynced(seconds);
        this.#log.info({ "snapshot-index": index }, "saved snapshot");
        this.input((replica) => replica.onSnapshotSaved(index));
      },
      onFailed: (error) => this.#fail(error),
    });
  }

  /** Starts the timers and schedules the first turn, which applies the committed entries. */
  start(): void {
    this.database.start();
    this.#ticker.start();
    this.input(() => undefined);
  }

  /** False once the engine has stopped or is stopping. */
  get isUp(): boolean {
    return this.#isRunning;
  }

  /** Proposes a v2 request. @throws ApiError */
  proposeV2(request: Omit<Request, "id">, timeoutMs?: number): Promise<Event | V2Error> {
    // The two propose methods are hot paths, so they avoid the closure that `#request` needs.
    if (!this.#isRunning) return Promise.reject(stoppedError());
    this.#scheduleTurn();
    return this.#promises.waitForV2Result(this.replica.requests.proposeV2(request, timeoutMs));
  }

  nextRequestId(): bigint {
    return this.replica.requests.nextId();
  }

  propose<K extends V3Kind>(
    kind: K,
    request: V3RequestInits[K],
    caller?: AuthCaller,
  ): Promise<V3Responses[K]> {
    if (!this.#isRunning) return Promise.reject(RPC_ERRORS.stopped);
    this.#scheduleTurn();
    const ticket = this.replica.requests.proposeV3(kind, request, caller);
    // The cast is safe, because a response has the same kind as its request.
    return this.#promises.waitForV3Response(ticket) as Promise<V3Responses[K]>;
  }

  linearize(): Promise<void> {
    this.#linearizing ??= withRpcErrors(this.readIndex());
    return this.#linearizing;
  }

  /** Resolves when the entry at `index` is applied. @throws RpcError stopped, timeoutWaitApplied */
  waitApplied(index: number, timeoutMs: number): Promise<void> {
    if (!this.#isRunning) return Promise.reject(RPC_ERRORS.stopped);
    if (this.replica.applied >= index) return Promise.resolve();
    return this.#waits.wait(index, timeoutMs);
  }

  /** Proposes a membership change, and resolves when it is applied. @throws ApiError */
  async changeMembers(change: Pick<ConfChangeV1, "type" | "nodeId" | "context">): Promise<void> {
    await this.#request((replica) => replica.requests.proposeConfChange(change));
  }

  /** Resolves when everything committed before the call is applied. @throws ApiError */
  async readIndex(timeoutMs?: number): Promise<void> {
    try {
      await this.#request((replica) => replica.requests.readIndex(timeoutMs));
    } catch (error) {
      const isLate = error instanceof ApiError && error.reason === "timeout";
      if (isLate) this.#options.metrics.readIndexSlow();
      else this.#options.metrics.readIndexFailed();
      throw error;
    }
  }

  /** Gives the replica an input and schedules a turn. An exception stops the member. */
  input(deliver: (replica: Replica) => void): void {
    if (!this.#isRunning) return;
    try {
      this.#scheduleTurn();
      deliver(this.replica);
    } catch (error) {
      this.#fail(error);
    }
  }

  campaign(): void {
    this.input((replica) => replica.campaign());
  }

  /** Advances the election clock. */
  advanceTicks(count: number): void {
    this.input((replica) => {
      for (let tick = 0; tick < count; tick += 1) replica.tick();
    });
  }

  /** Removes the oldest files beyond the limits. A limit of 0 keeps all files. */
  purge(walsMax: number, snapshotsMax: number): void {
    if (this.#isRunning) this.#disk.purge(walsMax, snapshotsMax);
  }

  /** Aborted when the leader changes or is lost. Unlike a promise, a signal lets waiters unsubscribe. */
  get leaderChangeSignal(): AbortSignal {
    return this.#leaderChange.signal;
  }

  /** Resolves when the leader changes, or after `ms`. */
  async waitForLeaderChange(ms: number): Promise<void> {
    await sleep(ms, undefined, { signal: this.leaderChangeSignal }).catch(() => undefined);
  }

  /** Call when the log or a peer reports that this member was removed from the cluster. */
  onRemoved(): void {
    if (!this.#isRunning || this.#isLeaving) return;
    this.#isLeaving = true;
    this.#log.warn(
      { "local-member-id": formatId(this.memberId) },
      "the member has been permanently removed from the cluster",
    );
    setTimeout(() => this.#end({ type: "removed" }), REMOVAL_MS);
  }

  /** Fails all pending requests and waits for writes in progress. */
  async close(): Promise<void> {
    this.#isRunning = false;
    this.#ticker.stop();
    this.database.stop();
    this.#promises.stop();
    this.#waits.stop();
    // Wake the tasks that wait for a leader, so that they notice the stop.
    this.#leaderChange.abort();
    await this.transport.close();
    try {
      await this.#disk.close();
    } catch (error) {
      this.#log.error({ error }, "failed to close the log");
    }
    await this.database.close();
  }

  async #request(input: (replica: Replica) => number): Promise<void> {
    if (!this.#isRunning) throw stoppedError();
    this.#scheduleTurn();
    await this.#promises.waitUntilDone(input(this.replica));
  }

  /** Schedules one turn for all inputs of this event loop iteration, so that they share a write and a sync. */
  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    this.replica.setTime(readCurrentTime());
    setImmediate(() => this.#turn());
  }

  #turn(): void {
    this.#isTurnScheduled = false;
    this.#linearizing = undefined;
    if (!this.#isRunning) return;
    const start = performance.now();
    try {
      const effects = this.replica.takeEffects();
      if (this.replica.applied !== this.#appliedBefore) this.#afterApply();
      for (const effect of effects) this.#perform(effect);
    } catch (error) {
      this.#fail(error);
    }
    const took = performance.now() - start;
    const { warningApplyMs } = this.#options.v3;
    if (took < warningApplyMs) return;
    this.#options.metrics.slowApply();
    this.#warnSlow(
      { took: `${took.toFixed(3)}ms`, "expected-duration": `${warningApplyMs}ms` },
      "apply request took too long",
    );
  }

  #tick(sinceLastMs: number): void {
    const { heartbeatMs, metrics } = this.#options;
    const exceeded = sinceLastMs - LATE_HEARTBEATS * heartbeatMs;
    if (exceeded > 0 && this.isLeader) {
      metrics.heartbeatSendFailed();
      this.#warnSlow(
        { "heartbeat-interval": `${heartbeatMs}ms`, "exceeded-duration": `${exceeded.toFixed(3)}ms` },
        "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
      );
    }
    this.input((replica) => replica.tick());
    this.#waits.settle(this.replica.applied);
  }

  #perform(effect: Effect): void {
    const { transport } = this.#options;
    switch (effect.type) {
      case "write":
        if (effect.write.snapshot !== undefined) this.#options.metrics.snapshotApplying(true);
        this.#disk.write(effect.write, this.#isWritingAlone());
        break;
      case "send":
        transport.send(effect.messages);
        break;
      case "answers":
        this.#promises.settle(effect.answers);
        break;
      case "sendSnapshot":
        transport.sendSnapshot(effect.message, (offer) =>
          this.database.peerDatabases.read(effect.index, offer),
        );
        break;
      case "gatherSnapshot":
        if (effect.isForPeers) this.database.peerDatabases.take(effect.index, this.replica.v3.backend);
        void this.#gatherSnapshot(effect.pieces);
        break;
      case "dropSnapshot":
        this.database.peerDatabases.drop(effect.index);
        break;
      case "compact":
        this.database.onCompacted(effect.revision, effect.before);
        break;
      case "saveSnapshot":
        this.#saveSnapshot(effect);
        break;
      case "release":
        this.#disk.release(effect.index);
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
        this.#log.info({ "snapshot-index": effect.index }, "applied snapshot");
        transport.removeAllPeers();
        for (const { id, peerUrls } of effect.members) transport.addPeer(id, peerUrls);
        break;
      case "leader":
        this.#onLeaderChanged(effect);
        break;
      case "published":
        this.#log.info(this.#ids, MSG.memberPublished);
        this.#published.resolve();
        break;
      case "fetchVersions":
        void this.#refreshVersions(effect.members);
        break;
      case "clusterVersion":
        this.#onVersionChanged(effect);
        break;
      case "versionTooLow":
        this.#fail(versionTooLowError(effect.clusterVersion));
        break;
      case "removed":
        this.onRemoved();
        break;
      default:
        effect satisfies never;
    }
  }

  /**
   * Whether the member only serves writes, so that a write may block the event loop: no client has read a key since the
   * last call, and none holds a lease. A lease could expire while its keep-alives wait for a stalled disk.
   */
  #isWritingAlone(): boolean {
    const { v3, store } = this.replica;
    const before = this.#readsBefore;
    this.#readsBefore = v3.kv.counts.ranges + store.readCount;
    return this.#readsBefore === before && v3.lessor.size === 0;
  }

  async #gatherSnapshot(pieces: Iterable<Uint8Array>): Promise<void> {
    try {
      const data = await ownLane.runInSlices(concatInSteps(pieces));
      this.input((replica) => replica.onSnapshotGathered(data));
    } catch (error) {
      this.#fail(error);
    }
  }

  #saveSnapshot({ snapshot }: Extract<Effect, { type: "saveSnapshot" }>): void {
    const { index, term } = snapshot;
    this.#log.info(
      {
        "local-member-id": formatId(this.memberId),
        "local-member-snapshot-index": index,
        "local-member-snapshot-term": term,
      },
      "triggering snapshot",
    );
    this.#disk.saveSnapshot(snapshot, this.machine.backend.makeDurable());
  }

  /** Switches to a snapshot from the leader, which is now stored. */
  #onSnapshotInstalled(replica: Replica, write: DiskWrite, v3: V3Machine): void {
    const replaced = this.database.prepareReplacement();
    replica.onWritten(write, v3);
    replaced();
    this.#options.metrics.snapshotApplying(false);
  }

  #afterApply(): void {
    this.#appliedBefore = this.replica.applied;
    this.database.onApplied();
    this.#waits.settle(this.#appliedBefore);
  }

  #onLeaderChanged({ leader, term, isSelf }: Extract<Effect, { type: "leader" }>): void {
    const { metrics, peerStats } = this.#options;
    if (leader === NONE) this.#log.info({ term }, MSG.leaderLost);
    else {
      metrics.leaderChanged();
      const who = { "leader-id": formatId(leader), "leader-name": this.replica.cluster.member(leader)?.name };
      this.#log.info({ ...who, "is-local": isSelf, term }, MSG.leaderElected);
    }
    if (isSelf) peerStats.onBecameLeader(Date.now());
    const leaderChange = this.#leaderChange;
    this.#leaderChange = new AbortController();
    leaderChange.abort();
  }

  async #refreshVersions(members: readonly Member[]): Promise<void> {
    const versions = await this.#options.fetchVersions(members);
    this.input((replica) => replica.onVersionsFetched(versions));
  }

  #onVersionChanged({ from, to }: Extract<Effect, { type: "clusterVersion" }>): void {
    if (from === undefined)
      this.#log.info({ ...this.#ids, "cluster-version": to }, MSG.initialClusterVersion);
    else this.#log.info({ ...this.#ids, from, to }, "updated cluster version");
  }

  get #ids(): LogFields {
    return { "local-member-id": formatId(this.memberId), "cluster-id": formatId(this.clusterId) };
  }

  #fail(error: unknown): void {
    this.machine.backend.stopCommitting();
    this.#end({ type: "failed", error: toError(error) });
  }

  #end(reason: StopReason): void {
    this.#isRunning = false;
    this.#ended.resolve(reason);
  }
}
