/**
 * Decides which tokens to evict when the registry is short of space. See "Eviction" in docs/internals/registry.md.
 * Pure.
 */
import { type Client, identifyClient } from "#lib/limits/client.ts";
import { CLOCK_SKEW_MAX_MS } from "#wire/signed/messages.ts";
import {
  hasRegistered,
  isPermanent,
  listRegisteredVoters,
  type TokenCluster,
  type Tombstone,
} from "../cluster.ts";
import { isCluster, isExpired } from "../cluster-rules.ts";
import { getCreatorBytes, getPayer, hasAllFounders, isSignedDeletion } from "./stored-size.ts";

const MINUTE_MS = 60_000;
/** A new token is protected for this long while it waits for its first member. */
const UNUSED_PROTECTED_MS = 15 * MINUTE_MS;
/** A bootstrap in progress is protected for this long after each registration. */
const BOOTSTRAP_PROTECTED_MS = 24 * 60 * MINUTE_MS;
/**
 * A token is protected for this long after a report. A running cluster reports every five minutes, but a full registry
 * in etcd may accept only one report an hour.
 */
const REPORT_PROTECTED_MS = 90 * MINUTE_MS;
/** For this long after the last registration, the founders may still be reading the list of members. */
const JUST_FOUNDED_MS = MINUTE_MS;
/** How long an evicted token's tombstone is kept. It only serves to explain the error, so this can be short. */
export const EVICTED_KEPT_MS = 60 * MINUTE_MS;

/** One step of a decision handles this many addresses. */
const STEP_ADDRESSES = 1000;

/** An address loses its tokens in this order of classes. */
const EVICTION_ORDER = ["tombstone", "unused", "used", "justFounded"] as const;
type Evictable = (typeof EVICTION_ORDER)[number];
export type EvictionClass = Evictable | "protected";

/**
 * Returns whether a token is protected from eviction, or else its place in the eviction order.
 * @param now Milliseconds since 1970.
 */
export function classifyForEviction(state: TokenCluster | Tombstone, now: number): EvictionClass {
  if (state.createdBy !== undefined) return "protected";
  if (!isCluster(state)) {
    // Keep a deleted signed token's tombstone for as long as anybody could replay the token's last report or
    // registrations.
    const blocksReplays = isSignedDeletion(state) && now <= state.at + 2 * CLOCK_SKEW_MAX_MS;
    return blocksReplays ? "protected" : "tombstone";
  }
  if (isExpired(state, now)) return "tombstone";
  if (isPermanent(state)) return "protected";
  const { reportedAt, announcingUntil = 0 } = state.signed ?? {};
  // Announcements count too. A cluster without a quorum cannot report, and needs its token for the recovery.
  if (reportedAt !== undefined)
    return now - Math.max(reportedAt, announcingUntil) < REPORT_PROTECTED_MS ? "protected" : "used";
  const founders = listRegisteredVoters(state).filter(hasRegistered);
  if (founders.length === 0) return now - state.createdAt < UNUSED_PROTECTED_MS ? "protected" : "unused";
  const idleMs = now - Math.max(...founders.map(({ registeredAt }) => registeredAt));
  if (state.signed === undefined && hasAllFounders(state))
    return idleMs < JUST_FOUNDED_MS ? "justFounded" : "used";
  return idleMs < BOOTSTRAP_PROTECTED_MS ? "protected" : "used";
}

/**
 * Returns the tombstone of an evicted token. The token counts as expired, so that a signed token's cluster can create
 * it again with its next report.
 */
export function toEvictionTombstone(cluster: TokenCluster, now: number, keptMs: number): Tombstone {
  const { token, createdFrom, idempotencyHash } = cluster;
  return {
    token,
    reason: "expired",
    isEvicted: true,
    at: now,
    forgetAt: now + keptMs,
    createdFrom,
    ...(idempotencyHash && { idempotencyHash }),
  };
}

/** A token as eviction sees it. */
export interface EvictionCandidate extends Client {
  readonly standing: EvictionClass;
  /**
   * Only the bytes that are charged to the creator, so that nobody can get another client's token evicted by filling
   * it.
   */
  readonly bytes: number;
}

export function toCandidate(
  state: TokenCluster | Tombstone,
  keepsHistory: boolean,
  now: number,
): EvictionCandidate {
  const payer = getPayer(state);
  return {
    ...identifyClient(payer),
    // Tokens from older releases have no recorded creator. Protect them, because they would otherwise look like one
    // large network.
    standing: payer === "" ? "protected" : classifyForEviction(state, now),
    bytes: getCreatorBytes(state, keepsHistory),
  };
}

type BytesByClass = Record<EvictionClass, number>;

/**
 * Plans an eviction in two passes over the tokens, and stores only sums. First call `count` for each token, then
 * `decide`, and then `take` for each token.
 */
export class EvictionPlan {
  /** The bytes by network and address. */
  readonly #held = new Map<string, Map<string, BytesByClass>>();
  /** The bytes that are still to be evicted from each network, and from each class of each address. */
  readonly #quotas = new Map<string, number>();

  count({ network, address, standing, bytes }: EvictionCandidate): void {
    const addresses = this.#held.get(network) ?? new Map<string, BytesByClass>();
    const held = addresses.get(address) ?? { tombstone: 0, unused: 0, used: 0, justFounded: 0, protected: 0 };
    held[standing] += bytes;
    this.#held.set(network, addresses.set(address, held));
  }

  /**
   * Spreads the shortage over the heaviest networks, and each network's part over its heaviest addresses.
   * It yields between small steps, because a registry can have hundreds of thousands of addresses.
   * @returns false if nothing can be evicted.
   */
  *decide(shortage: number, ordinaryBytes: number): Generator<void, boolean> {
    const networks: (Holder & { readonly name: string; readonly addresses: readonly AddressHolder[] })[] = [];
    let seen = 0;
    for (const [name, byAddress] of this.#held) {
      const addresses: AddressHolder[] = [];
      for (const [address, held] of byAddress) {
        const bytes = sum(Object.values(held));
        // Each address keeps an equal part of `ordinaryBytes`, so that a light user does not lose tokens because of a
        // heavy one in the same network.
        const spare = Math.max(0, bytes - Math.max(held.protected, ordinaryBytes / byAddress.size));
        addresses.push({ address, held, bytes, spare });
        if (++seen % STEP_ADDRESSES === 0) yield;
      }
      const bytes = sum(addresses.map((it) => it.bytes));
      const spare = Math.min(sum(addresses.map((it) => it.spare)), bytes - ordinaryBytes);
      if (spare > 0) networks.push({ name, addresses, bytes, spare });
    }
    for (const [network, networkQuota] of yield* cutHeaviest(networks, shortage)) {
      this.#quotas.set(network.name, networkQuota);
      for (const [{ address, held }, addressQuota] of yield* cutHeaviest(network.addresses, networkQuota)) {
        let left = addressQuota;
        for (const standing of EVICTION_ORDER) {
          const quota = Math.min(left, held[standing]);
          if (quota > 0) this.#quotas.set(`${address} ${standing}`, quota);
          left -= quota;
        }
        if (++seen % STEP_ADDRESSES === 0) yield;
      }
    }
    return this.#quotas.size > 0;
  }

  /** Returns whether the token is to be evicted, and counts it if so. */
  take({ network, address, standing, bytes }: EvictionCandidate): boolean {
    const names = [network, `${address} ${standing}`];
    if (names.some((name) => (this.#quotas.get(name) ?? 0) <= 0)) return false;
    for (const name of names) this.#quotas.set(name, (this.#quotas.get(name) ?? 0) - bytes);
    return true;
  }
}

interface Holder {
  readonly bytes: number;
  /** The maximum number of bytes that can be evicted from this holder. */
  readonly spare: number;
}

interface AddressHolder extends Holder {
  readonly address: string;
  readonly held: BytesByClass;
}

/**
 * Cuts all holders down to the highest common level that frees `wanted` bytes. Returns each holder that loses bytes,
 * with the amount.
 */
function* cutHeaviest<T extends Holder>(
  holders: readonly T[],
  wanted: number,
): Generator<void, (readonly [T, number])[]> {
  const getLoss = ({ bytes, spare }: Holder, level: number): number =>
    Math.max(0, Math.min(spare, bytes - level));
  const reducible = holders.filter(({ spare }) => spare > 0);
  let low = 0;
  let high = reducible.reduce((most, { bytes }) => Math.max(most, bytes), 0);
  while (low < high) {
    const level = Math.ceil((low + high) / 2);
    if (reducible.reduce((freed, holder) => freed + getLoss(holder, level), 0) >= wanted) low = level;
    else high = level - 1;
    if (reducible.length >= STEP_ADDRESSES) yield;
  }
  return reducible.map((holder) => [holder, getLoss(holder, low)] as const).filter(([, loss]) => loss > 0);
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
