/** The node as the v3 API sees it. */

import type { Logger } from "../../lib/logger.ts";
import { RPC_ERRORS } from "../../wire/proto/rpc-error.ts";
import type { V3Kind, V3Requests, V3Responses } from "../../wire/proto/v3-requests.ts";
import type { RaftStatus } from "../api/v2/node-port.ts";
import type { DatabaseCopy, DowngradeInfo, LeaseTimes, V3NodePort } from "../api/v3/node-port.ts";
import type { Member } from "../membership/member.ts";
import type { Replica } from "../replica/replica.ts";
import type { Caller } from "../state/auth/caller.ts";
import type { WatchHub } from "../state/mvcc/watch-hub.ts";
import type { V3Machine } from "../state/v3-machine.ts";
import type { DatabaseReads } from "./database-reads.ts";
import type { Downgrades } from "./downgrades.ts";
import type { Engine } from "./engine.ts";
import type { KeyspaceHashes } from "./keyspace-hashes.ts";
import { moveLeader } from "./leadership.ts";
import type { LeaseService } from "./lease-service.ts";
import type { MemberChanges } from "./member-changes.ts";
import { asRpc } from "./refusals.ts";
import { raftStatus } from "./v2-port.ts";

export interface V3PortOptions {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly requestTimeoutMs: number;
  readonly electionMs: number;
  readonly engine: Engine;
  readonly changes: MemberChanges;
  readonly leases: LeaseService;
  readonly reads: DatabaseReads;
  readonly hashes: KeyspaceHashes;
  readonly downgrades: Downgrades;
  readonly logger: Logger;
}

export class V3Port implements V3NodePort {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly requestTimeoutMs: number;
  readonly electionTimeoutMs: number;
  readonly watches: WatchHub;
  isDefragmenting = false;
  private readonly options: V3PortOptions;
  private readonly engine: Engine;
  private readonly replica: Replica;

  constructor(options: V3PortOptions) {
    this.options = options;
    this.memberId = options.memberId;
    this.clusterId = options.clusterId;
    this.requestTimeoutMs = options.requestTimeoutMs;
    this.electionTimeoutMs = options.electionMs;
    this.engine = options.engine;
    this.replica = options.engine.replica;
    this.watches = options.engine.upkeep.watches;
  }

  get term(): number {
    return this.replica.term;
  }

  get committed(): number {
    return this.replica.committed;
  }

  get applied(): number {
    return this.replica.applied;
  }

  get leader(): bigint {
    return this.replica.leader;
  }

  get isLeader(): boolean {
    return this.replica.leader === this.memberId;
  }

  get isLearner(): boolean {
    return this.replica.cluster.member(this.memberId)?.isLearner === true;
  }

  get members(): readonly Member[] {
    return this.replica.cluster.members;
  }

  get clusterVersion(): string | undefined {
    return this.replica.cluster.version;
  }

  get downgradeInfo(): DowngradeInfo {
    return this.replica.downgrade;
  }

  get dbSize(): number {
    return this.machine.backend.size;
  }

  get dbSizeInUse(): number {
    return this.machine.backend.sizeInUse;
  }

  get machine(): V3Machine {
    return this.replica.v3;
  }

  raftStatus(): RaftStatus {
    return raftStatus(this.replica);
  }

  nextRequestId(): bigint {
    return this.replica.nextRequestId();
  }

  propose<K extends V3Kind>(
    kind: K,
    request: V3Requests[K],
    caller?: Caller,
    timeoutMs?: number,
  ): Promise<V3Responses[K]> {
    return this.engine.proposeV3(kind, request, caller, timeoutMs);
  }

  linearize(): Promise<void> {
    return this.engine.linearizeTogether();
  }

  waitCompacted(revision: number): Promise<void> {
    return this.engine.upkeep.compactionDone(revision);
  }

  addMember(peerUrls: readonly string[], isLearner: boolean): Promise<Member> {
    return asRpc(this.options.changes.add(peerUrls, isLearner));
  }

  removeMember(id: bigint): Promise<void> {
    return asRpc(this.options.changes.remove(id));
  }

  updateMember(id: bigint, peerUrls: readonly string[]): Promise<void> {
    return asRpc(this.options.changes.update(id, peerUrls));
  }

  promoteMember(id: bigint, token?: string): Promise<void> {
    return this.options.changes.promoteAnywhere(id, token);
  }

  async transferLeadership(to: bigint, signal?: AbortSignal): Promise<void> {
    const { logger } = this.options;
    const ends = signal ?? AbortSignal.timeout(this.requestTimeoutMs);
    await moveLeader(to, { engine: this.engine, memberId: this.memberId, signal: ends, logger });
  }

  leaseKeepAlive(id: bigint): Promise<number> {
    return this.options.leases.keepAlive(id);
  }

  leaseTimeToLive(id: bigint, withKeys: boolean): Promise<LeaseTimes> {
    return this.options.leases.times(id, withKeys);
  }

  hash(signal?: AbortSignal): Promise<number> {
    return asRpc(this.options.hashes.whole(signal));
  }

  async hashKv(
    revision: number,
    signal?: AbortSignal,
  ): Promise<{ readonly hash: number; readonly compactRevision: number; readonly revision: number }> {
    const hash = await asRpc(this.options.hashes.at(revision, signal));
    if (hash.type !== "hash") throw RPC_ERRORS[hash.type];
    return hash;
  }

  snapshot(signal?: AbortSignal): Promise<DatabaseCopy> {
    return asRpc(this.options.reads.read((view) => view.bboltFile(), signal));
  }

  async defragment(): Promise<void> {
    const { logger } = this.options;
    const startedAt = performance.now();
    const before = { size: this.dbSize, inUse: this.dbSizeInUse };
    this.isDefragmenting = true;
    logger.info("starting defragment");
    try {
      await asRpc(this.machine.backend.defragment());
    } finally {
      this.isDefragmenting = false;
    }
    logger.info("finished defragment", {
      "current-db-size-bytes": this.dbSize,
      "current-db-size-bytes-diff": this.dbSize - before.size,
      "current-db-size-in-use-bytes": this.dbSizeInUse,
      "current-db-size-in-use-bytes-diff": this.dbSizeInUse - before.inUse,
      took: `${(performance.now() - startedAt).toFixed(3)}ms`,
    });
  }

  downgrade(action: number, version: string): Promise<string> {
    return this.options.downgrades.carryOut(action, version);
  }
}
