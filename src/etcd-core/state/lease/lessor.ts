/**
 * Manages leases and their keys. Every member stores the leases, but only the leader's lessor, the primary, renews them
 * and detects expiry. Revocations go through the log. Pure: time is an argument.
 *
 * Invariant: on the primary, every lease is queued and due no later than its expiry. On other members leases never
 * expire, because those members do not see renewals.
 *
 * Source: etcd `server/lease/lessor.go`.
 */

import { create } from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage, toNumber } from "#etcd-api/proto/codec.ts";
import { LeaseSchema } from "#etcd-api/proto/gen/lease_pb.ts";
import { type LeaseCheckpoint, LeaseCheckpointSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { Heap } from "#lib/heap.ts";
import { type Steps, sortInSteps } from "#lib/limits/steps.ts";
import { Lease, type Milliseconds, toLeaseKey } from "./lease.ts";

/** etcd's MaxLeaseTTL, in seconds. A longer TTL is rejected. */
const TTL_MAX = 9_000_000_000;
/** The most leases that one `takeExpired` returns. The rest wait for the next call. */
const EXPIRED_MAX = 500;
/** The limit on checkpoints in one log entry, as in etcd. */
const CHECKPOINTS_MAX = 1000;
/** A new primary with at least this many leases spreads out their expiry times. */
const SPREAD_FROM = 1000;
/** The highest expiry rate after spreading, which is below the rate of revocation. */
const EXPIRIES_PER_SECOND = 750;
const SECOND = 1000;

export interface LessorOptions {
  /** A shorter TTL is raised to this many seconds. */
  readonly minTtl: number;
  /** An expired lease that has not been revoked is reported again after this time. */
  readonly retryMs: number;
  /** The interval at which remaining TTLs are written to the log. Undefined disables checkpoints. */
  readonly checkpointMs: number | undefined;
  /** Whether checkpoints survive a restart of this member. */
  readonly isCheckpointKept: boolean;
  /** Reports the TTL of each new lease, in seconds. */
  readonly onGrant?: (ttl: number) => void;
}

export type Renewal =
  /** `ttl` is the new lifetime in seconds. */
  | { readonly type: "renewed"; readonly ttl: number }
  | { readonly type: "notFound" }
  /** The caller must forward the renewal to the leader. */
  | { readonly type: "notPrimary" }
  /** Revocation is pending. A retry gives `notFound` afterwards, or `notPrimary` if leadership is lost. */
  | { readonly type: "expired" }
  /** The checkpoint must first be reset to 0 through the log, or a new leader would shorten the lease. */
  | { readonly type: "checkpointed" };

export class Lessor {
  readonly #options: LessorOptions;
  readonly #backend: Backend;
  readonly #leases = new Map<bigint, Lease>();
  readonly #leaseByKey = new Map<string, Lease>();
  readonly #queue = new Heap<Lease>((a, b) => a.dueAt < b.dueAt);
  /** The next checkpoint time of each lease. Insertion order is also time order. */
  readonly #checkpoints = new Map<bigint, Milliseconds>();
  #isPrimary = false;
  readonly #counts = { granted: 0, revoked: 0, renewed: 0, expired: 0 };

  /** Loads the leases. The keyspace attaches their keys when it restores its index. */
  constructor(backend: Backend, options: LessorOptions) {
    this.#options = options;
    this.#backend = backend;
    for (const [, value] of backend.entries("lease")) {
      const { ID, TTL, RemainingTTL } = decodeMessage(LeaseSchema, value);
      this.#leases.set(ID, new Lease(ID, Math.max(toNumber(TTL), options.minTtl), toNumber(RemainingTTL)));
    }
  }

  get isPrimary(): boolean {
    return this.#isPrimary;
  }

  exists(id: bigint): boolean {
    return this.#leases.has(id);
  }

  get size(): number {
    return this.#leases.size;
  }

  /** Counters since start-up or the last installed snapshot. `expired` counts the results of `takeExpired`. */
  get counts(): Readonly<Record<"granted" | "revoked" | "renewed" | "expired", number>> {
    return this.#counts;
  }

  /**
   * Creates a lease and returns the granted TTL in seconds.
   * @throws RpcError leaseNotFound (id 0), leaseTtlTooLarge, leaseExists
   */
  grant(id: bigint, ttl: number, now: Milliseconds): number {
    if (id === 0n) throw RPC_ERRORS.leaseNotFound;
    if (ttl > TTL_MAX) throw RPC_ERRORS.leaseTtlTooLarge;
    if (this.#leases.has(id)) throw RPC_ERRORS.leaseExists;
    const lease = new Lease(id, Math.max(ttl, this.#options.minTtl));
    this.#leases.set(id, lease);
    this.#counts.granted += 1;
    this.#options.onGrant?.(lease.ttl);
    this.#persist(lease);
    if (this.#isPrimary) {
      lease.expiry = now + lease.ttl * SECOND;
      this.#schedule(lease, lease.expiry);
      this.#scheduleCheckpoint(lease, now);
    }
    return lease.ttl;
  }

  /** Returns a lease's keys in no particular order, or undefined for an unknown lease. */
  listKeys(id: bigint): string[] | undefined {
    const lease = this.#leases.get(id);
    return lease && [...(lease.keys ?? [])];
  }

  /** Removes a lease. The caller deletes its keys first. @throws RpcError leaseNotFound */
  revoke(id: bigint): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) throw RPC_ERRORS.leaseNotFound;
    for (const key of lease.keys ?? []) this.#leaseByKey.delete(key);
    this.#counts.revoked += 1;
    this.#leases.delete(id);
    this.#queue.remove(lease);
    this.#checkpoints.delete(id);
    this.#backend.delete("lease", toLeaseKey(id));
  }

  /** Moves the key to this lease. An unknown lease leaves the key detached. */
  attach(id: bigint, key: string): void {
    this.detach(key);
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.keys ??= new Set();
    lease.keys.add(key);
    this.#leaseByKey.set(key, lease);
  }

  detach(key: string): void {
    const lease = this.#leaseByKey.get(key);
    if (lease === undefined) return;
    lease.keys?.delete(key);
    this.#leaseByKey.delete(key);
  }

  /**
   * Applies a leader's checkpoint, unless the lease no longer exists.
   * @param mustKeep Stores the checkpoint even if `isCheckpointKept` is off.
   */
  checkpoint(id: bigint, remainingTtl: number, now: Milliseconds, mustKeep = false): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.remainingTtl = remainingTtl;
    if (remainingTtl === 0) lease.inFlight = undefined;
    if (mustKeep || this.#options.isCheckpointKept) this.#persist(lease);
    if (this.#isPrimary) this.#scheduleCheckpoint(lease, now);
  }

  renew(id: bigint, now: Milliseconds): Renewal {
    if (!this.#isPrimary) return { type: "notPrimary" };
    const lease = this.#leases.get(id);
    if (lease === undefined) return { type: "notFound" };
    if (lease.expiry <= now) return { type: "expired" };
    // A checkpoint that is still in flight needs a reset too. etcd overlooks this case, so its next leader may expire
    // the lease early.
    if (lease.remainingTtl > 0 || lease.inFlight !== undefined) {
      lease.inFlight = "renewal";
      return { type: "checkpointed" };
    }
    lease.expiry = now + lease.ttl * SECOND;
    // `dueAt` may stay earlier than the expiry, because `takeExpired` requeues the lease, but it must never be later.
    if (lease.dueAt > lease.expiry) this.#schedule(lease, lease.expiry);
    this.#counts.renewed += 1;
    return { type: "renewed", ttl: lease.ttl };
  }

  /**
   * Returns the remaining and the granted TTL in whole seconds, or undefined for an unknown lease. `ttl` is only
   * meaningful on the primary.
   */
  timeToLive(
    id: bigint,
    now: Milliseconds,
  ): { readonly ttl: number; readonly grantedTtl: number } | undefined {
    const lease = this.#leases.get(id);
    if (lease === undefined) return undefined;
    // Adding 0 turns -0 into 0.
    const ttl = Math.min(Math.trunc((lease.expiry - now) / SECOND) + 0, Number.MAX_SAFE_INTEGER);
    return { ttl, grantedTtl: lease.ttl };
  }

  /** Returns all lease ids in order of expiry. */
  *list(): Steps<readonly bigint[]> {
    return (yield* sortInSteps([...this.#leases.values()], compareExpiry)).map(({ id }) => id);
  }

  /**
   * Makes this lessor the primary, and restarts every lease with its remaining TTL.
   * @param extendMs A grace period for the time without a leader: one election timeout.
   */
  promote(now: Milliseconds, extendMs: number): void {
    this.#isPrimary = true;
    this.#checkpoints.clear();
    const ordered = this.#orderBySecondsLeft();
    for (const lease of ordered) {
      lease.expiry = now + extendMs + lease.secondsLeft * SECOND;
      // A proposal from an earlier term has been applied by now, or never will be.
      lease.inFlight = undefined;
      this.#scheduleCheckpoint(lease, now);
    }
    if (ordered.length >= SPREAD_FROM) spreadExpiries(ordered);
    for (const lease of ordered) lease.dueAt = lease.expiry;
    this.#queue.rebuild(ordered);
  }

  /** Call it when this member is no longer the leader. */
  demote(): void {
    if (!this.#isPrimary) return;
    this.#isPrimary = false;
    this.#queue.clear();
    this.#checkpoints.clear();
    for (const lease of this.#leases.values()) lease.expiry = Number.POSITIVE_INFINITY;
  }

  /** Returns a batch of leases to revoke through the log. Each is returned again after `retryMs` until revoked. */
  takeExpired(now: Milliseconds): readonly bigint[] {
    const expired: bigint[] = [];
    for (let lease = this.#queue.top; lease !== undefined && lease.dueAt <= now; lease = this.#queue.top) {
      if (lease.expiry > now) this.#schedule(lease, lease.expiry);
      else if (expired.length === EXPIRED_MAX) break;
      else {
        expired.push(lease.id);
        this.#counts.expired += 1;
        this.#schedule(lease, now + this.#options.retryMs);
      }
    }
    return expired;
  }

  /** Returns a batch of due checkpoints to propose. */
  takeCheckpoints(now: Milliseconds): LeaseCheckpoint[] {
    const due: LeaseCheckpoint[] = [];
    for (const [id, dueAt] of this.#checkpoints) {
      if (dueAt > now || due.length === CHECKPOINTS_MAX) break;
      this.#checkpoints.delete(id);
      const lease = this.#leases.get(id);
      if (lease === undefined || lease.expiry <= now) continue;
      // Always reschedule: the proposal may be lost, and a lease that was just renewed needs a checkpoint later.
      this.#scheduleCheckpoint(lease, now);
      const remainingTtl = Math.ceil((lease.expiry - now) / SECOND);
      if (remainingTtl >= lease.ttl || lease.inFlight === "renewal") continue;
      lease.inFlight = "checkpoint";
      due.push(create(LeaseCheckpointSchema, { ID: id, remainingTTL: BigInt(remainingTtl) }));
    }
    return due;
  }

  /**
   * Returns the leases ordered by their remaining TTL. There are few distinct TTLs, so grouping a million leases is
   * much faster than sorting them.
   */
  #orderBySecondsLeft(): Lease[] {
    const classes = Map.groupBy(this.#leases.values(), (lease) => lease.secondsLeft);
    return [...classes.keys()].toSorted((a, b) => a - b).flatMap((seconds) => classes.get(seconds) ?? []);
  }

  #persist({ id, ttl, remainingTtl }: Lease): void {
    const value = encodeMessage(LeaseSchema, {
      ID: id,
      TTL: BigInt(ttl),
      RemainingTTL: BigInt(remainingTtl),
    });
    this.#backend.put("lease", toLeaseKey(id), value);
  }

  #schedule(lease: Lease, dueAt: Milliseconds): void {
    lease.dueAt = dueAt;
    this.#queue.set(lease);
  }

  #scheduleCheckpoint(lease: Lease, now: Milliseconds): void {
    const { checkpointMs } = this.#options;
    if (checkpointMs === undefined || lease.secondsLeft * SECOND <= checkpointMs) return;
    this.#checkpoints.delete(lease.id);
    this.#checkpoints.set(lease.id, now + checkpointMs);
  }
}

/** Ties are broken by id, so that the order is deterministic. */
function compareExpiry(a: Lease, b: Lease): number {
  if (a.expiry !== b.expiry) return a.expiry < b.expiry ? -1 : 1;
  return a.id < b.id ? -1 : 1;
}

/**
 * Delays leases so that at most `EXPIRIES_PER_SECOND` expire in any second.
 * @param ordered Sorted by expiry. The order is preserved.
 */
function spreadExpiries(ordered: readonly Lease[]): void {
  for (const [at, lease] of ordered.entries()) {
    const before = ordered[at - EXPIRIES_PER_SECOND];
    if (before !== undefined) lease.expiry = Math.max(lease.expiry, before.expiry + SECOND);
  }
}
