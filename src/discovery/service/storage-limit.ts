/**
 * Limits the size of the registry per token, per network and in total. docs/internals/registry.md explains the numbers.
 *
 * A change that the token's creator has prepaid does not count against any share, so other clients cannot get it
 * rejected by using up the space.
 */

import { LRUCache } from "lru-cache";
import { formatBinarySize } from "#lib/bytes/binary-size.ts";
import { EnvironmentError, formatProblem, type Problem } from "#lib/errors.ts";
import { type ClientLevel, identifyClient } from "#lib/limits/client.ts";
import { ClientTally } from "#lib/limits/client-tally.ts";
import type { NetworkUse, StorageUse } from "#wire/discovery/admin-api.ts";
import type { Usage } from "../registry/usage.ts";
import type { TokenCluster } from "../rules/cluster.ts";
import type { RegistrationPlan } from "../rules/cluster-rules.ts";
import { RetryLaterError, rejectRequest } from "../rules/rejection.ts";
import {
  ADDRESS_BYTES_MIN,
  fitsShare,
  getOrdinaryBytes,
  getPinnedShare,
  getShare,
  getShortage,
  KEYED_FRACTION,
  PERMANENT_FRACTION,
} from "../rules/storage/storage-shares.ts";
import {
  countPrepaidMembers,
  estimateStoredBytes,
  forEachCharge,
  getPayer,
  getPrepaidBytes,
  isAnonymousPermanent,
} from "../rules/storage/stored-size.ts";

const MIB = 1024 * 1024;
/**
 * The maximum size of a token. Only prepaid changes can go beyond it, and the token then still fits in etcd's request
 * limit of 1.5 MiB.
 */
const TOKEN_BYTES_MAX = MIB;
/** The default limit is half of the store's capacity, up to this size. */
const DEFAULT_BYTES_MAX = 4096 * MIB;
/** etcd's default quota, which is assumed for a store that does not report one. */
const ASSUMED_CAPACITY = 2048 * MIB;
/**
 * The fractions of the capacity at which the service stops accepting new data, and then prepaid changes. The rest is
 * kept for deletions.
 */
const NEW_DATA_UNTIL = 0.6;
const PREPAID_UNTIL = 0.85;
/** In a store with history, clients with a key can add new data up to this fraction of the capacity. */
const KEYED_UNTIL = 0.8;
/**
 * Beyond NEW_DATA_UNTIL, a network's prepaid changes are rejected once its history takes this fraction of the capacity.
 */
const HEAVY_HISTORY_FRACTION = 1 / 512;
/**
 * Beyond NEW_DATA_UNTIL, prepaid changes are also rejected for a token that exceeds this multiple of its prepaid size,
 * because nobody is charged for rewriting the excess.
 */
const HEAVY_TOKEN_FACTOR = 2;
/**
 * Writes that repeat forever, such as reports, cannot be prepaid. Their history is free of charge until the store
 * reaches this fraction of its capacity.
 */
const SPARE_ROOM_UNTIL = 0.4;
/** A token above this size is always charged for its history. */
const SPARE_VERSION_BYTES_MAX = 64 * 1024;
/**
 * The maximum number of networks whose rejections are counted. Beyond it, the least recently rejected network is
 * forgotten.
 */
const REJECTED_NETWORKS_MAX = 1000;
const RETRY_SECONDS = 60;
/** Creating a token is also charged for writing its tombstone, so that a deletion is never rejected. */
export const CREATION_WRITES = 2;
/**
 * A voting member is charged for two more writes. A v2 founder needs one for its confirmation, and a v3 founder may need
 * both, to record that its response was sent and then that it was lost.
 */
const REGISTRATION_WRITES = { member: 3, proxy: 1 } as const;

/** While permanent tokens take all the room that they may, an existing one still gets this much for its proxies. */
const PERMANENT_PROXIES_BYTES = 32 * 1024;

const TOO_MANY_PERMANENT: Problem = {
  problem:
    "a token with declared members or a domain is permanent, and such tokens already take up half of the registry",
  advice: "ask the operator for a key, or to delete permanent tokens or raise --storage-limit",
};

export interface StorageOptions {
  /** `--storage-limit`, in bytes. Default: derived from the store. */
  readonly storageBytesMax?: number | undefined;
  /** `--max-permanent-tokens`: how many permanent tokens one network may hold without a key. Default: no limit. */
  readonly permanentTokensMax?: number | undefined;
  /** Disables every limit per network, eviction and prepaid space, so that only the measured size is limited. */
  readonly trustsClients?: boolean;
}

/** The sizes are in bytes. */
export interface StorageState {
  readonly limit: number;
  /** The bytes that new tokens can still use, including the part that needs a key. */
  readonly free: number;
  /** Set if every new token without a key is currently rejected, and says why. */
  readonly problem: string | undefined;
  /** The number of changes rejected since the start, by the limit that they reached. */
  readonly refused: Readonly<Record<"network" | "total", number>>;
}

export interface ChangeCost {
  /** The number of versions that the change causes. Default: 1. */
  readonly writes?: number;
  /** Whether the token's creator has paid for these versions. */
  readonly isPrepaid?: boolean;
  /** Whether these versions are free until the store reaches SPARE_ROOM_UNTIL. */
  readonly usesSpareRoom?: boolean;
}

/** The storage that one request has reserved while its change is being written. */
export interface StorageReservation {
  /**
   * Checks a change against the limits, and reserves its space. If a decision runs again, the new charge replaces the
   * earlier one.
   * @throws RetryLaterError share_used, storage_full; RefusedError too_many_members, permanent_limit.
   */
  charge(before: TokenCluster | undefined, after: TokenCluster, cost?: ChangeCost): void;
  /** Releases the reservation. Call this when the change is stored or has failed. */
  readonly close: () => void;
}

interface Admission {
  /** The total number of bytes that the change adds. */
  readonly bytes: number;
  /** How many of those bytes are history, and the address that is charged for them. */
  readonly written: number;
  readonly writer: string;
  /** The creator of the token, if the change adds a permanent token to that creator's network. */
  readonly permanentFor: string | undefined;
}

/**
 * Charges for a registration. Returns false if the registration should succeed without being stored.
 * @throws like `StorageReservation.charge`.
 */
export function chargeRegistration(
  reservation: StorageReservation,
  before: TokenCluster,
  plan: RegistrationPlan,
): boolean {
  try {
    const prepaidMembers = countPrepaidMembers(before);
    const isPrepaid =
      plan.isFirstContact && plan.rank < prepaidMembers && before.removed.length <= prepaidMembers;
    reservation.charge(before, plan.cluster, { writes: REGISTRATION_WRITES[plan.role], isPrepaid });
    return true;
  } catch (error) {
    if (plan.isFirstContact || !(error instanceof RetryLaterError)) throw error;
    // A repeated registration must succeed even if there is no room. It is not recorded, so the member stays as it was.
    return false;
  }
}

export class StorageLimit {
  readonly #usage: Usage;
  readonly #options: StorageOptions;
  /** The admitted changes that are not stored yet. */
  readonly #pending = new ClientTally();
  /** The number of permanent tokens among them. */
  readonly #pendingPermanent = new ClientTally();
  readonly #rejectedCounts = { network: 0, total: 0 };
  readonly #rejections = new LRUCache<string, number>({ max: REJECTED_NETWORKS_MAX });

  constructor(usage: Usage, options: StorageOptions) {
    this.#usage = usage;
    this.#options = options;
  }

  get state(): StorageState {
    const { limit, free, reserve } = this.#computeSpace();
    const problem = free - reserve < ADDRESS_BYTES_MIN ? formatProblem(this.#describeFull()) : undefined;
    return { limit, free: Math.max(0, free), problem, refused: this.#rejectedCounts };
  }

  /**
   * The bytes that eviction should free. This is based on the charges, because etcd's measured size only falls at a
   * compaction.
   */
  get shortage(): number {
    return this.#options.trustsClients === true
      ? 0
      : getShortage(this.#computeSpace().room, this.#usage.total);
  }

  /** See `getOrdinaryBytes`. */
  get ordinaryBytes(): number {
    return getOrdinaryBytes(this.#computeSpace().room);
  }

  /**
   * Lists the networks that hold the most. Up to half of the list is reserved for the networks with the most
   * rejections.
   */
  describe(networksMax: number): StorageUse {
    const rejections = new Map(this.#rejections.entries());
    const rejected = new Map<string, NetworkUse>();
    for (const [network, count] of rejections)
      rejected.set(network, { network, bytes: 0, rejections: count });
    // Sorting all networks of a large registry would delay requests, so only the largest so far are kept.
    let largest: NetworkUse[] = [];
    let bytesMin = 0;
    this.#usage.forEachNetwork((network, bytes) => {
      const use = { network, bytes, rejections: rejections.get(network) ?? 0 };
      if (use.rejections > 0) rejected.set(network, use);
      if (bytes > bytesMin) largest.push(use);
      if (largest.length < 2 * networksMax) return;
      largest = sortByBytes(largest).slice(0, networksMax);
      bytesMin = largest.at(-1)?.bytes ?? 0;
    });
    const mostRejected = sortByBytes([...rejected.values()]).toSorted((a, b) => b.rejections - a.rejections);
    const half = Math.floor(networksMax / 2);
    const listed = new Set([...mostRejected.slice(0, half), ...sortByBytes(largest), ...mostRejected]);
    const { limit, free } = this.state;
    const networks = sortByBytes([...listed].slice(0, networksMax));
    return { limit_bytes: limit, free_bytes: free, networks };
  }

  /** Counts a request or connection that any limit has rejected, for `describe`. */
  countRejection(from: string): void {
    const { network } = identifyClient(from);
    this.#rejections.set(network, (this.#rejections.get(network) ?? 0) + 1);
  }

  /** @throws EnvironmentError registry_full if even prepaid changes are rejected. */
  checkWritable(): void {
    if (!this.#computeSpace().isAtCeiling) return;
    const { problem, advice } = this.#describeFull();
    throw new EnvironmentError("registry_full", problem, { advice });
  }

  /**
   * Starts the reservation for one request.
   * @param from The client's address. A request of the service itself has none.
   */
  createReservation(from = ""): StorageReservation {
    let admitted: Admission | undefined;
    const countPending = ({ bytes, permanentFor }: Admission, sign: 1 | -1): void => {
      this.#pending.add(identifyClient(from), sign * bytes);
      if (permanentFor !== undefined) this.#pendingPermanent.add(identifyClient(permanentFor), sign);
    };
    const release = (): void => {
      if (admitted !== undefined) countPending(admitted, -1);
      admitted = undefined;
    };
    return {
      charge: (before, after, cost = {}) => {
        release();
        admitted = this.#admit(from, before, after, cost);
        countPending(admitted, 1);
      },
      close: () => {
        if (admitted !== undefined && admitted.written > 0)
          this.#usage.recordWrite(admitted.writer, admitted.written);
        release();
      },
    };
  }

  #admit(from: string, before: TokenCluster | undefined, after: TokenCluster, cost: ChangeCost): Admission {
    const { keepsHistory } = this.#usage;
    const growth = new Map<string, number>();
    const pinnedGrowth = new Map<string, number>();
    const add = (address: string, bytes: number, isPinned: boolean): void => {
      growth.set(address, (growth.get(address) ?? 0) + bytes);
      if (isPinned) pinnedGrowth.set(address, (pinnedGrowth.get(address) ?? 0) + bytes);
    };
    forEachCharge(after, keepsHistory, add);
    if (before !== undefined)
      forEachCharge(before, keepsHistory, (address, bytes, isPinned) => add(address, -bytes, isPinned));
    const size = estimateStoredBytes(after);
    const grows = [...growth.values()].some((bytes) => bytes > 0);
    if (size > TOKEN_BYTES_MAX && grows)
      rejectRequest(
        "too_many_members",
        `this token would take ${size} bytes, more than ${TOKEN_BYTES_MAX}: use shorter peer URLs and a shorter discovery URL`,
      );
    // A member is not charged for rewriting the data that other clients have added to its token.
    const isPrepaid = cost.isPrepaid === true && (growth.get(from) ?? 0) <= 0;
    const version = isPrepaid ? Math.min(size, getPrepaidBytes(after)) : size;
    const { free, keyedFree, reserve, room, isAtCeiling, hasSpareRoom } = this.#computeSpace();
    const isLimitedPermanent = isAnonymousPermanent(after) && this.#options.trustsClients !== true;
    const permanentFor = isLimitedPermanent && !isAnonymousPermanent(before) ? getPayer(after) : undefined;
    if (permanentFor !== undefined) this.#checkPermanentCount(permanentFor);
    const addsPermanentData =
      permanentFor !== undefined || (isLimitedPermanent && grows && isPadded(after, size));
    if (addsPermanentData && this.#usage.permanent.bytes >= room * PERMANENT_FRACTION)
      this.#reject(from, "total", TOO_MANY_PERMANENT);
    const isFree = cost.usesSpareRoom === true && hasSpareRoom && size <= SPARE_VERSION_BYTES_MAX;
    const written = keepsHistory && !isFree ? (cost.writes ?? 1) * version : 0;
    if (!isPrepaid) add(from, written, true);
    if (isAtCeiling || (isPrepaid && written > 0 && this.#hasExcessiveHistory(after, size)))
      this.#reject(from, "total", this.#describeFull());
    // Anybody with an open token's URL can add to it, so only its creation and signed messages count as keyed.
    const isKeyed = after.createdBy !== undefined && (before === undefined || before.signed !== after.signed);
    const usable = isKeyed ? keyedFree : free - reserve;
    let total = isPrepaid ? written : 0;
    for (const [address, bytes] of growth) {
      if (bytes <= 0) continue;
      if (usable < Math.max(bytes, ADDRESS_BYTES_MIN)) this.#reject(from, "total", this.#describeFull());
      total += bytes;
      if (isKeyed || address === "" || this.#options.trustsClients === true) continue;
      this.#checkShare(address, bytes, getShare(usable), false);
      const pinned = pinnedGrowth.get(address) ?? 0;
      const pinnedTotal = this.#usage.pinnedTotal + this.#pending.total + pinned;
      if (pinned > 0) this.#checkShare(address, pinned, getPinnedShare(room, pinnedTotal), true);
    }
    // Prepaid history is charged to the token's creator. Otherwise a creator could complete its tokens from another
    // network, and get its whole share back while their history still takes up space.
    return { bytes: total, written, writer: isPrepaid ? getPayer(after) || from : from, permanentFor };
  }

  /** Waiting frees no permanent token, so unlike the other limits, this one does not ask the client to try again. */
  #checkPermanentCount(creator: string): void {
    const { permanentTokensMax = Number.POSITIVE_INFINITY } = this.#options;
    const client = identifyClient(creator);
    const count =
      this.#usage.permanent.tokens.get(client, "network") + this.#pendingPermanent.get(client, "network");
    if (count < permanentTokensMax) return;
    this.#countRefusal(creator, "network");
    rejectRequest(
      "permanent_limit",
      `a token with declared members or a domain is permanent, and the network ${client.network} already holds ${count} of the ${permanentTokensMax} that it may have`,
      {
        advice:
          "delete one whose cluster is gone, or ask the operator for a key or a higher --max-permanent-tokens",
      },
    );
  }

  /**
   * Whether to reject a token's prepaid change. A hostile client can leave several times the history that its token has
   * prepaid. Once the store is nearly full, that client must be stopped, or the store would reach the ceiling at which
   * everybody's prepaid changes are rejected.
   */
  #hasExcessiveHistory(cluster: TokenCluster, size: number): boolean {
    if (cluster.createdBy !== undefined || this.#options.trustsClients === true) return false;
    const { capacity, used } = this.#usage.space;
    if (capacity === undefined || used <= NEW_DATA_UNTIL * capacity) return false;
    const history = this.#usage.getHistory(identifyClient(getPayer(cluster)), "network");
    return (
      history > HEAVY_HISTORY_FRACTION * capacity || size > HEAVY_TOKEN_FACTOR * getPrepaidBytes(cluster)
    );
  }

  #checkShare(from: string, bytes: number, share: number, isPinned: boolean): void {
    const client = identifyClient(from);
    const getHeld = (level: ClientLevel): number =>
      (isPinned ? this.#usage.getPinned(client, level) : this.#usage.get(client, level)) +
      this.#pending.get(client, level);
    const used = getHeld("network");
    if (fitsShare({ network: used + bytes, address: getHeld("address") + bytes }, share)) return;
    const kind = isPinned ? " in unfinished tokens, signed tokens and other data that cannot be evicted" : "";
    this.#reject(from, "network", {
      problem: `the network ${client.network} holds ${formatBinarySize(used)} of the registry${kind}, and another ${formatBinarySize(bytes)} would exceed its share of ${formatBinarySize(share)}`,
      advice: "delete tokens that you no longer need, or try again later",
    });
  }

  #computeSpace(): {
    readonly limit: number;
    readonly free: number;
    /**
     * Like `free`, but for clients with a key. History does not count against the limit here, because clients without a
     * key can exceed the limit with their history, and that must not lock out clients with a key.
     */
    readonly keyedFree: number;
    /** The part of `free` that is reserved for clients with a key. */
    readonly reserve: number;
    /** The bytes that clients without a key could use in an empty registry. */
    readonly room: number;
    readonly isAtCeiling: boolean;
    readonly hasSpareRoom: boolean;
  } {
    const { storageBytesMax, trustsClients } = this.#options;
    const { space, keepsHistory, total, heldTotal } = this.#usage;
    const capacity = space.capacity ?? Math.max(ASSUMED_CAPACITY, 2 * (storageBytesMax ?? 0));
    const limit = storageBytesMax ?? Math.min(Math.floor(capacity / 2), DEFAULT_BYTES_MAX);
    const { total: pending } = this.#pending;
    const charged = trustsClients === true ? space.used : total;
    const size = Math.min(limit, NEW_DATA_UNTIL * capacity);
    const reserve = Math.floor(size * KEYED_FRACTION);
    const free = Math.floor(Math.min(limit - charged, NEW_DATA_UNTIL * capacity - space.used) - pending);
    const freeOfHistory = Math.floor(
      Math.min(limit - heldTotal, KEYED_UNTIL * capacity - space.used) - pending,
    );
    return {
      limit,
      reserve,
      room: size - reserve,
      free,
      keyedFree: keepsHistory && trustsClients !== true ? freeOfHistory : free,
      hasSpareRoom: space.used + pending < SPARE_ROOM_UNTIL * capacity,
      // Without history, a prepaid change is small and a deletion needs no space.
      isAtCeiling: keepsHistory && space.used + pending > PREPAID_UNTIL * capacity,
    };
  }

  #describeFull(): Problem {
    const cure = this.#usage.keepsHistory ? "compact its etcd cluster" : "free disk space";
    return {
      problem: "the registry is nearly full",
      advice: `try again later, or ask the operator to delete tokens, ${cure} or raise --storage-limit`,
    };
  }

  #countRefusal(from: string, bound: "network" | "total"): void {
    this.#rejectedCounts[bound]++;
    this.countRejection(from);
  }

  #reject(from: string, bound: "network" | "total", { problem, advice }: Problem): never {
    this.#countRefusal(from, bound);
    throw new RetryLaterError(bound === "total" ? "storage_full" : "share_used", problem, RETRY_SECONDS, {
      advice,
    });
  }
}

/** Whether proxies have made a token much larger than an ordinary one. @param size Its size in bytes. */
function isPadded(cluster: TokenCluster, size: number): boolean {
  return cluster.members.length > cluster.size && size > getPrepaidBytes(cluster) + PERMANENT_PROXIES_BYTES;
}

function sortByBytes(networks: readonly NetworkUse[]): NetworkUse[] {
  return networks.toSorted((a, b) => b.bytes - a.bytes);
}
