/**
 * Who holds which keys for how long. Every member keeps the leases; when they end is told by the leader alone, whose
 * lessor is the primary one: it renews by its own clock and offers what has expired, and the log ends it everywhere.
 * Pure: time comes in as an argument.
 *
 * Invariant: a lease of the primary is in the queue, due not after it expires (so none is missed), and a lease of
 * another member expires never (so none ends by a clock that nobody renewed it by).
 *
 * Source: etcd `server/lease/lessor.go`.
 */

import { exponentialBounds, PlainHistogram } from "../../../lib/plain-histogram.ts";
import { decodeLease, encodeLease } from "../../../wire/proto/gen/lease.ts";
import type { LeaseCheckpoint } from "../../../wire/proto/gen/rpc.ts";
import { RPC_ERRORS } from "../../../wire/proto/rpc-error.ts";
import type { Backend } from "../../storage/backend/backend.ts";
import { ExpiryQueue, type Milliseconds } from "./expiry-queue.ts";
import { bucketKey, Lease } from "./lease.ts";

/** Seconds; what asks for more is refused. etcd's MaxLeaseTTL. */
const TTL_MAX = 9_000_000_000;
/** Expired leases that are offered at once; what is more waits for the next time. */
const EXPIRED_MAX = 500;
/** As etcd: checkpoints in one entry of the log. */
const CHECKPOINTS_MAX = 1000;
/** From so many leases on, those that would end together when a member takes over are spread out ... */
const SPREAD_FROM = 1000;
/** ... so that no more than this end within a second: fewer than can be offered. */
const EXPIRIES_A_SECOND = 750;
const SECOND = 1000;

export interface LessorOptions {
  /** Seconds: what is granted for less lives for this. */
  readonly minTtl: number;
  /** An expired lease that is still there is offered again after this. */
  readonly retryMs: number;
  /** How long after a grant, and then how often, the time that is left is written to the log; undefined: never. */
  readonly checkpointMs: number | undefined;
  /** Checkpoints outlive a restart of this member. */
  readonly isCheckpointKept: boolean;
}

export type Renewal =
  /** @property ttl Seconds that it lives for from now on. */
  | { readonly type: "renewed"; readonly ttl: number }
  | { readonly type: "notFound" }
  /** Another member is to be asked. */
  | { readonly type: "notPrimary" }
  /** It is about to end; the answer is `notFound` when it has, or `notPrimary` if this member is that no more. */
  | { readonly type: "expired" }
  /** First a checkpoint of 0 for it has to go through the log: else a new leader would give it less. */
  | { readonly type: "checkpointed" };

export class Lessor {
  private readonly options: LessorOptions;
  private readonly backend: Backend;
  private readonly leases = new Map<bigint, Lease>();
  private readonly leaseOfKey = new Map<string, Lease>();
  private readonly queue = new ExpiryQueue<Lease>();
  /** When each lease is to be written down next: they are put in at the end, so the first is due first. */
  private readonly checkpoints = new Map<bigint, Milliseconds>();
  #isPrimary = false;
  /** What leases were granted for, in seconds. Bounds are etcd's. */
  readonly ttls: PlainHistogram = new PlainHistogram(exponentialBounds(1, 2, 24));
  readonly #counts = { granted: 0, revoked: 0, renewed: 0, expired: 0 };

  /** With the leases that the backend has; their keys are attached by whoever reads the keyspace. */
  constructor(backend: Backend, options: LessorOptions) {
    this.options = options;
    this.backend = backend;
    for (const [, value] of backend.entries("lease")) {
      const { id, ttl, remainingTtl } = decodeLease(value);
      this.leases.set(id, new Lease(id, Math.max(ttl, options.minTtl), remainingTtl));
    }
  }

  get isPrimary(): boolean {
    return this.#isPrimary;
  }

  exists(id: bigint): boolean {
    return this.leases.has(id);
  }

  /** What was done since the process began, or a snapshot took the place of what was there; expired: offered to be ended. */
  get counts(): Readonly<Record<"granted" | "revoked" | "renewed" | "expired", number>> {
    return this.#counts;
  }

  /** @returns Seconds that it was granted for. @throws RpcError leaseNotFound (id 0), leaseTtlTooLarge, leaseExists */
  grant(id: bigint, ttl: number, now: Milliseconds): number {
    if (id === 0n) throw RPC_ERRORS.leaseNotFound;
    if (ttl > TTL_MAX) throw RPC_ERRORS.leaseTtlTooLarge;
    if (this.leases.has(id)) throw RPC_ERRORS.leaseExists;
    const lease = new Lease(id, Math.max(ttl, this.options.minTtl));
    this.leases.set(id, lease);
    this.#counts.granted += 1;
    this.ttls.add(lease.ttl);
    this.keep(lease);
    if (this.#isPrimary) {
      this.start(lease, now + lease.ttl * SECOND);
      this.planCheckpoint(lease, now);
    }
    return lease.ttl;
  }

  /** The keys of a lease in the order of their bytes, in which every member deletes them; undefined: no such lease. */
  keysOf(id: bigint): readonly string[] | undefined {
    const lease = this.leases.get(id);
    return lease && [...(lease.keys ?? [])].toSorted();
  }

  /** Ends a lease whose keys are deleted. @throws RpcError leaseNotFound */
  revoke(id: bigint): void {
    const lease = this.leases.get(id);
    if (lease === undefined) throw RPC_ERRORS.leaseNotFound;
    for (const key of lease.keys ?? []) this.leaseOfKey.delete(key);
    this.#counts.revoked += 1;
    this.leases.delete(id);
    this.queue.remove(lease);
    this.checkpoints.delete(id);
    this.backend.delete("lease", bucketKey(id));
  }

  /** From now on the key belongs to this lease alone; to one that is not there it does not belong. */
  attach(id: bigint, key: string): void {
    this.detach(key);
    const lease = this.leases.get(id);
    if (lease === undefined) return;
    lease.keys ??= new Set();
    lease.keys.add(key);
    this.leaseOfKey.set(key, lease);
  }

  /** From now on the key belongs to no lease. */
  detach(key: string): void {
    const lease = this.leaseOfKey.get(key);
    if (lease === undefined) return;
    lease.keys?.delete(key);
    this.leaseOfKey.delete(key);
  }

  /** What a leader wrote down of the time that is left; one for a lease that is gone does nothing. */
  checkpoint(id: bigint, remainingTtl: number, now: Milliseconds): void {
    const lease = this.leases.get(id);
    if (lease === undefined) return;
    lease.remainingTtl = remainingTtl;
    if (remainingTtl === 0) lease.underway = undefined;
    if (this.options.isCheckpointKept) this.keep(lease);
    if (this.#isPrimary) this.planCheckpoint(lease, now);
  }

  renew(id: bigint, now: Milliseconds): Renewal {
    if (!this.#isPrimary) return { type: "notPrimary" };
    const lease = this.leases.get(id);
    if (lease === undefined) return { type: "notFound" };
    if (lease.expiry <= now) return { type: "expired" };
    // One that is on its way counts: etcd renews beside it, and the next leader may end the lease early.
    if (lease.remainingTtl > 0 || lease.underway !== undefined) {
      lease.underway = "renewal";
      return { type: "checkpointed" };
    }
    lease.expiry = now + lease.ttl * SECOND;
    // Its place may be too early, then it gets another one when its turn comes; it must not be too late.
    if (lease.dueAt > lease.expiry) this.queue.set(lease, lease.expiry);
    this.#counts.renewed += 1;
    return { type: "renewed", ttl: lease.ttl };
  }

  /** Seconds, whole ones of what is left; undefined: there is no such lease. Means something on the primary only. */
  timeToLive(
    id: bigint,
    now: Milliseconds,
  ): { readonly ttl: number; readonly grantedTtl: number } | undefined {
    const lease = this.leases.get(id);
    if (lease === undefined) return undefined;
    // Without the sign that zero may have.
    const ttl = Math.min(Math.trunc((lease.expiry - now) / SECOND) + 0, Number.MAX_SAFE_INTEGER);
    return { ttl, grantedTtl: lease.ttl };
  }

  /** All, in the order in which they expire. */
  list(): readonly bigint[] {
    return [...this.leases.values()].toSorted(byExpiry).map(({ id }) => id);
  }

  /**
   * This member leads: it tells from now on when leases end. All get the time they have left anew.
   * @param extendMs More than that, for the time without a leader: an election timeout.
   */
  promote(now: Milliseconds, extendMs: number): void {
    this.#isPrimary = true;
    this.checkpoints.clear();
    const ordered = this.bySecondsLeft();
    for (const lease of ordered) {
      lease.expiry = now + extendMs + lease.secondsLeft * SECOND;
      // Of an earlier time as a leader: it has come by now, or never will.
      lease.underway = undefined;
      this.planCheckpoint(lease, now);
    }
    if (ordered.length >= SPREAD_FROM) spread(ordered);
    for (const lease of ordered) lease.dueAt = lease.expiry;
    this.queue.rebuild(ordered);
  }

  /** Another member leads, or none. */
  demote(): void {
    if (!this.#isPrimary) return;
    this.#isPrimary = false;
    this.queue.clear();
    this.checkpoints.clear();
    for (const lease of this.leases.values()) lease.expiry = Number.POSITIVE_INFINITY;
  }

  /** Leases that are to be revoked through the log, at most `max`; each is offered again if it is still there later. */
  takeExpired(now: Milliseconds, max: number = EXPIRED_MAX): readonly bigint[] {
    const expired: bigint[] = [];
    for (let lease = this.queue.top; lease !== undefined && lease.dueAt <= now; lease = this.queue.top) {
      if (lease.expiry > now) this.queue.set(lease, lease.expiry);
      else if (expired.length === max) break;
      else {
        expired.push(lease.id);
        this.#counts.expired += 1;
        this.queue.set(lease, now + this.options.retryMs);
      }
    }
    return expired;
  }

  /** What is to be written to the log of the time that leases have left, at most `max`. */
  takeCheckpoints(now: Milliseconds, max: number = CHECKPOINTS_MAX): readonly LeaseCheckpoint[] {
    const due: LeaseCheckpoint[] = [];
    for (const [id, dueAt] of this.checkpoints) {
      if (dueAt > now || due.length === max) break;
      this.checkpoints.delete(id);
      const lease = this.leases.get(id);
      if (lease === undefined || lease.expiry <= now) continue;
      // Also if nothing is written: a proposal may get lost, and one that was renewed just now grows old again.
      this.planCheckpoint(lease, now);
      const remainingTtl = Math.ceil((lease.expiry - now) / SECOND);
      if (remainingTtl >= lease.ttl || lease.underway === "renewal") continue;
      lease.underway = "checkpoint";
      due.push({ id, remainingTtl });
    }
    return due;
  }

  /** Leases are granted for few different times: a million of them are in order much sooner than sorted one by one. */
  private bySecondsLeft(): Lease[] {
    const classes = new Map<number, Lease[]>();
    for (const lease of this.leases.values()) {
      const equals = classes.get(lease.secondsLeft);
      if (equals === undefined) classes.set(lease.secondsLeft, [lease]);
      else equals.push(lease);
    }
    return [...classes.keys()].toSorted((a, b) => a - b).flatMap((seconds) => classes.get(seconds) ?? []);
  }

  private keep({ id, ttl, remainingTtl }: Lease): void {
    this.backend.put("lease", bucketKey(id), encodeLease({ id, ttl, remainingTtl }));
  }

  private start(lease: Lease, expiry: Milliseconds): void {
    lease.expiry = expiry;
    this.queue.set(lease, expiry);
  }

  private planCheckpoint(lease: Lease, now: Milliseconds): void {
    const { checkpointMs } = this.options;
    if (checkpointMs === undefined || lease.secondsLeft * SECOND <= checkpointMs) return;
    this.checkpoints.delete(lease.id);
    this.checkpoints.set(lease.id, now + checkpointMs);
  }
}

/** The ids make it one order on every member. */
function byExpiry(a: Lease, b: Lease): number {
  if (a.expiry !== b.expiry) return a.expiry < b.expiry ? -1 : 1;
  return a.id < b.id ? -1 : 1;
}

/** @param ordered By expiry; still so afterwards. */
function spread(ordered: readonly Lease[]): void {
  for (const [at, lease] of ordered.entries()) {
    const before = ordered[at - EXPIRIES_A_SECOND];
    if (before !== undefined) lease.expiry = Math.max(lease.expiry, before.expiry + SECOND);
  }
}
