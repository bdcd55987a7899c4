/** A fake single-member cluster in memory. It applies each proposal in the next turn of the event loop. */

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import type { Member } from "#etcd-api/peers/member.ts";
import { InternalRaftRequestSchema } from "#etcd-api/proto/gen/raft_internal_pb.ts";
import { RPC_ERRORS, type RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { V3Kind, V3Requests, V3Responses } from "#etcd-api/proto/v3-requests.ts";
import type { AuthTokens } from "#etcd-core/state/auth/auth-tokens.ts";
import { hashPassword } from "#etcd-core/state/auth/bcrypt.ts";
import { type AuthCaller, NOBODY } from "#etcd-core/state/auth/caller.ts";
import { SimpleTokens } from "#etcd-core/state/auth/simple-tokens.ts";
import { WatchHub } from "#etcd-core/state/mvcc/watch-hub.ts";
import { V3Machine } from "#etcd-core/state/v3-machine.ts";
import { runToEnd } from "#lib/limits/steps.ts";
import type { DatabaseCopy, LeaseTimes, V3Node } from "#node/api/v3/v3-node.ts";
import { MemoryBackend } from "#test/support/memory-backend.ts";

const MEMBER_ID = 0x8e9e05c52164694dn;
const BCRYPT_COST = 4;

type RequestInits = Required<MessageInitShape<typeof InternalRaftRequestSchema>>;

export interface TestNodeOptions {
  readonly quotaBytes?: number;
  readonly tokens?: AuthTokens;
}

export class TestNode implements V3Node {
  readonly memberId: bigint = MEMBER_ID;
  readonly clusterId: bigint = 0xcdf818194e3a8c32n;
  readonly requestTimeoutMs = 7000;
  electionTimeoutMs = 20;
  readonly tokens: AuthTokens;
  readonly backend = new MemoryBackend();
  readonly machine: V3Machine;
  readonly watches: WatchHub;
  term = 2;
  committed = 0;
  applied = 0;
  leader = MEMBER_ID;
  isLeader = true;
  isLearner = false;
  members: readonly Member[] = [
    { id: MEMBER_ID, name: "default", peerUrls: ["http://localhost:2380"], clientUrls: [], isLearner: false },
  ];
  clusterVersion: string | undefined = "3.5.0";
  serverVersion = "3.5.16";
  downgradeTarget = "";
  isDefragmenting = false;
  /** Kinds and requests, as they were proposed. */
  readonly proposed: {
    readonly kind: V3Kind;
    readonly request: unknown;
    readonly caller: AuthCaller | undefined;
  }[] = [];
  /** The targets that were passed to `transferLeadership`. */
  readonly transfers: bigint[] = [];
  linearized = 0;
  /** The auth token of the last promotion. */
  promotedBy: string | undefined;
  /** If set, every operation that would wait for the cluster throws this error. */
  failure: RpcError | undefined = undefined;
  /** Called before a proposal is applied and before `linearize` resolves, to simulate entries from other members. */
  catchUp: (() => void) | undefined = undefined;
  /** Called just before a proposal is applied. */
  beforeApply: ((kind: V3Kind) => void) | undefined = undefined;
  snapshotChunks: AsyncIterable<Uint8Array> | undefined = undefined;
  snapshotSize = 0;
  #requestId = 1n;

  constructor({ quotaBytes = Number.POSITIVE_INFINITY, tokens }: TestNodeOptions = {}) {
    this.tokens = tokens ?? { simple: new SimpleTokens(300_000), jwt: undefined };
    this.machine = runToEnd(
      V3Machine.openInSteps(this.backend, {
        leases: { minTtl: 2, retryMs: 7000, checkpointMs: undefined, isCheckpointKept: false },
        auth: { tokens: this.tokens.simple, hashPassword: (password) => hashPassword(password, BCRYPT_COST) },
        quotaBytes,
      }),
    );
    this.machine.lessor.promote(performance.now(), 0);
    this.watches = new WatchHub(this.machine.kv);
    this.watches.onBehind = () => setImmediate(() => this.#catchUp());
  }

  get dbSize(): number {
    return this.backend.size;
  }

  get dbSizeInUse(): number {
    return this.backend.sizeInUse;
  }

  nextRequestId(): bigint {
    this.#requestId += 1n;
    return this.#requestId;
  }

  async propose<K extends V3Kind>(
    kind: K,
    request: V3Requests[K],
    caller?: AuthCaller,
  ): Promise<V3Responses[K]> {
    this.proposed.push({ kind, request, caller });
    await this.#turn();
    this.beforeApply?.(kind);
    return this.applyNow(kind, request, caller);
  }

  /** Applies a request as if any member had proposed it. @throws RpcError */
  applyNow<K extends V3Kind>(
    kind: K,
    request: RequestInits[K] | V3Requests[K],
    caller: AuthCaller = NOBODY,
  ): V3Responses[K] {
    this.committed += 1;
    this.applied = this.committed;
    const header = { username: caller.username, authRevision: BigInt(caller.authRevision) };
    const outcome = this.machine.apply(create(InternalRaftRequestSchema, { header, [kind]: request }), {
      index: this.applied,
      now: performance.now(),
      isServing: true,
    });
    this.watches.flush();
    if (outcome.type === "rejected") throw outcome.error;
    if (outcome.type !== "responded") throw new Error(`unexpected: ${outcome.type}`);
    return outcome.response as V3Responses[K];
  }

  async linearize(): Promise<void> {
    this.linearized += 1;
    await this.#turn();
  }

  async waitCompacted(): Promise<void> {
    while (this.machine.kv.compactSlice()) await this.#turn();
  }

  async addMember(peerUrls: readonly string[], isLearner: boolean): Promise<Member> {
    await this.#turn();
    const member = { id: 5n, name: "", peerUrls, clientUrls: [], isLearner };
    this.members = [...this.members, member];
    return member;
  }

  async removeMember(id: bigint): Promise<void> {
    await this.#turn();
    if (!this.members.some((member) => member.id === id)) throw RPC_ERRORS.memberNotFound;
    this.members = this.members.filter((member) => member.id !== id);
  }

  async updateMember(id: bigint, peerUrls: readonly string[]): Promise<void> {
    await this.#turn();
    this.members = this.members.map((member) => (member.id === id ? { ...member, peerUrls } : member));
  }

  async promoteMember(id: bigint, token?: string): Promise<void> {
    this.promotedBy = token;
    await this.#turn();
    this.members = this.members.map((member) =>
      member.id === id ? { ...member, isLearner: false } : member,
    );
  }

  async transferLeadership(to: bigint): Promise<void> {
    await this.#turn();
    this.transfers.push(to);
  }

  async leaseKeepAlive(id: bigint): Promise<number> {
    await this.#turn();
    const renewal = this.machine.lessor.renew(id, performance.now());
    return renewal.type === "renewed" ? renewal.ttl : 0;
  }

  async leaseTimeToLive(id: bigint, withKeys: boolean): Promise<LeaseTimes> {
    await this.#turn();
    const { lessor } = this.machine;
    const times = lessor.timeToLive(id, performance.now());
    if (times === undefined) return { ttl: -1, grantedTtl: 0, keys: [] };
    const keys = withKeys ? (lessor.listKeys(id)?.toSorted() ?? []) : [];
    return { ...times, keys: keys.map((key) => Buffer.from(key, "latin1")) };
  }

  async hash(): Promise<number> {
    const view = this.backend.takeView();
    try {
      return await view.hash();
    } finally {
      view.close();
    }
  }

  async hashKv(
    revision: number,
  ): Promise<Record<"hash" | "hashRevision" | "compactRevision" | "revision", number>> {
    const { kv } = this.machine;
    const view = this.backend.takeView();
    try {
      const hash = await view.hashKv(revision === 0 ? kv.revision : revision, kv.compactRevision);
      return {
        hash,
        hashRevision: revision || kv.revision,
        compactRevision: kv.compactRevision,
        revision: kv.revision,
      };
    } finally {
      view.close();
    }
  }

  async snapshot(): Promise<DatabaseCopy> {
    if (this.snapshotChunks !== undefined) return { size: this.snapshotSize, chunks: this.snapshotChunks };
    return this.backend.takeView().streamBboltFile();
  }

  async defragment(): Promise<void> {
    await this.backend.defragment();
  }

  async downgrade(): Promise<string> {
    await this.#turn();
    return "3.5.0";
  }

  #catchUp(): void {
    if (runToEnd(this.watches.catchUp())) setImmediate(() => this.#catchUp());
  }

  async #turn(): Promise<void> {
    await new Promise<void>((resolve) => {
      setImmediate(resolve);
    });
    if (this.failure !== undefined) throw this.failure;
    this.catchUp?.();
    this.catchUp = undefined;
  }
}
