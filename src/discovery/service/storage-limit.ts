/**
 * Bounds the registry per token, per network and in total. docs/internals/registry.md explains the numbers.
 *
 * A change that its token has paid for in advance needs no allowance, so no other client can cause its refusal.
 */

import { binarySize } from "#lib/bytes/binary-size.ts";
import { EnvironmentError, formatProblem, type Problem } from "#lib/errors.ts";
import { accountOf, Tally, type Usage } from "../registry/usage.ts";
import type { Cluster } from "../rules/cluster.ts";
import type { RegistrationPlan } from "../rules/cluster-rules.ts";
import { RetryLaterError, refuse } from "../rules/refusal.ts";
import { eachCharge, placesOf, prepaidBytes, storedBytes } from "../rules/stored-size.ts";

const MIB = 1024 * 1024;
/** Only prepaid changes make a token larger. They fit in the rest of etcd's request limit of 1.5 MiB. */
const TOKEN_BYTES_MAX = MIB;
/** The default limit is half of the store's capacity, up to this size. */
const DEFAULT_BYTES_MAX = 4096 * MIB;
/** etcd's default quota, which is assumed for a store that does not report one. */
const ASSUMED_CAPACITY = 2048 * MIB;
/** The parts of the capacity at which new data stops, and then prepaid changes. The rest is for deletions. */
const [NEW_DATA_UNTIL, PREPAID_UNTIL] = [0.6, 0.85];
/** Nobody can prepay a write that is repeated forever, so its history is free, but only up to this part of the capacity. */
const SPARE_ROOM_UNTIL = 0.4;
/** A larger token always pays for its history. */
const SPARE_VERSION_BYTES_MAX = 64 * 1024;
/** A network may hold this part of the space that is still free. Its allowance shrinks as the registry fills. */
const NETWORK_SHARE = 1 / 8;
const CLIENTS_PER_NETWORK = 256;
/** Every client may hold at least this much, which is a few tokens. With less free space, the registry is full. */
const CLIENT_BYTES_MIN = 32 * 1024;
const RETRY_SECONDS = 60;
/** A new token also pays for its tombstone, so that deleting it is never refused. */
export const CREATION_WRITES = 2;
/** A voting member also pays for recording that its response was sent, and then that it was lost. */
const REGISTRATION_WRITES = { member: 3, proxy: 1 } as const;

export interface StorageOptions {
  /** `--storage-limit`, in bytes. Default: derived from the store. */
  readonly storageBytesMax?: number | undefined;
  /** Leaves out the shares of networks and the prepaid space, so that only the measured size is limited. */
  readonly trustsClients?: boolean;
}

/** The sizes are in bytes. */
export interface StorageState {
  readonly limit: number;
  /** The bytes that new tokens can still use. */
  readonly free: number;
  /** The reason why every new token is refused, if that is so. */
  readonly problem: string | undefined;
  /** The changes refused since the start, by the bound that they reached. */
  readonly refused: Readonly<Record<"network" | "total", number>>;
}

export interface Cost {
  /** The number of versions that the change causes. Default: 1. */
  readonly writes?: number;
  /** Whether the token's creator has paid for these versions. */
  readonly isPrepaid?: boolean;
  /** Whether these versions are free until the store reaches SPARE_ROOM_UNTIL. */
  readonly usesSpareRoom?: boolean;
}

/** The charge for one request. */
export interface Bill {
  /**
   * Admits a change. A decision that runs again replaces its earlier charge.
   * @throws RetryLaterError share_used, storage_full; RefusedError too_many_members.
   */
  pay(before: Cluster | undefined, after: Cluster, cost?: Cost): void;
  /** Call this when the change is stored or has failed. */
  readonly close: () => void;
}

/** @returns false if the registration succeeds without being stored. @throws like `Bill.pay`. */
export function payRegistration(bill: Bill, before: Cluster, plan: RegistrationPlan): boolean {
  try {
    const isPrepaid = plan.isFirstContact && plan.rank < placesOf(before);
    bill.pay(before, plan.cluster, { writes: REGISTRATION_WRITES[plan.role], isPrepaid });
    return true;
  } catch (error) {
    if (plan.isFirstContact || !(error instanceof RetryLaterError)) throw error;
    // A retry after a lost response must succeed. Unrecorded, it leaves the member one more retry.
    return false;
  }
}

export class StorageLimit {
  readonly #usage: Usage;
  readonly #options: StorageOptions;
  /** The admitted changes that are not stored yet. */
  readonly #pending = new Tally();
  readonly #refused = { network: 0, total: 0 };

  constructor(usage: Usage, options: StorageOptions) {
    this.#usage = usage;
    this.#options = options;
  }

  get state(): StorageState {
    const { limit, free } = this.#room();
    const problem = free < CLIENT_BYTES_MIN ? formatProblem(this.#describeFull()) : undefined;
    return { limit, free: Math.max(0, free), problem, refused: this.#refused };
  }

  /** @throws EnvironmentError registry_full if even prepaid changes are refused. */
  checkWritable(): void {
    if (!this.#room().isAtCeiling) return;
    const { problem, advice } = this.#describeFull();
    throw new EnvironmentError("registry_full", problem, { advice });
  }

  /** @param from The client's address. A request of the service itself has none. */
  billFor(from = ""): Bill {
    let [reserved, written] = [0, 0];
    const release = (): void => {
      if (reserved > 0) this.#pending.add(from, -reserved);
      reserved = 0;
    };
    return {
      pay: (before, after, cost = {}) => {
        release();
        written = 0;
        [reserved, written] = this.#admit(from, before, after, cost);
        if (reserved > 0) this.#pending.add(from, reserved);
      },
      close: () => {
        release();
        if (written > 0) this.#usage.wrote(from, written);
      },
    };
  }

  /** @returns the bytes that the change adds in all, and the part of them that is history. */
  #admit(from: string, before: Cluster | undefined, after: Cluster, cost: Cost): [number, number] {
    const { keepsHistory } = this.#usage;
    const growth = new Map<string, number>();
    const add = (address: string, bytes: number): unknown =>
      growth.set(address, (growth.get(address) ?? 0) + bytes);
    eachCharge(after, keepsHistory, add);
    if (before !== undefined) eachCharge(before, keepsHistory, (address, bytes) => add(address, -bytes));
    const size = storedBytes(after);
    if (size > TOKEN_BYTES_MAX && [...growth.values()].some((bytes) => bytes > 0))
      refuse(
        "too_many_members",
        `this token would take ${size} bytes, more than ${TOKEN_BYTES_MAX}: use shorter peer URLs and a shorter discovery URL`,
      );
    // A member does not pay for rewriting the data that strangers have added to its token.
    const isPrepaid = cost.isPrepaid === true && (growth.get(from) ?? 0) <= 0;
    const version = isPrepaid ? Math.min(size, prepaidBytes(after)) : size;
    const { free, isAtCeiling, hasSpareRoom } = this.#room();
    const isFree = cost.usesSpareRoom === true && hasSpareRoom && size <= SPARE_VERSION_BYTES_MAX;
    const written = keepsHistory && !isFree ? (cost.writes ?? 1) * version : 0;
    if (!isPrepaid) add(from, written);
    if (isAtCeiling) this.#refuse("total", this.#describeFull());
    let total = isPrepaid ? written : 0;
    for (const [address, bytes] of growth) {
      if (bytes <= 0) continue;
      if (free < Math.max(bytes, CLIENT_BYTES_MIN)) this.#refuse("total", this.#describeFull());
      if (address !== "" && this.#options.trustsClients !== true) this.#checkShare(address, bytes, free);
      total += bytes;
    }
    return [total, written];
  }

  /** A client keeps a small allowance of its own, which its neighbours in the network cannot use. */
  #checkShare(address: string, bytes: number, free: number): void {
    const { client, network } = accountOf(address);
    const share = free * NETWORK_SHARE;
    const used = this.#usage.of(network) + this.#pending.of(network);
    if (used + bytes <= share) return;
    const own = Math.max(CLIENT_BYTES_MIN, share / CLIENTS_PER_NETWORK);
    if (this.#usage.of(client) + this.#pending.of(client) + bytes <= own) return;
    this.#refuse("network", {
      problem: `the network ${network} holds ${binarySize(used)} of the registry, and another ${binarySize(bytes)} would exceed its share of ${binarySize(share)}`,
      advice: "delete tokens that you no longer need, or try again later",
    });
  }

  #room(): {
    readonly limit: number;
    readonly free: number;
    readonly isAtCeiling: boolean;
    readonly hasSpareRoom: boolean;
  } {
    const { storageBytesMax, trustsClients } = this.#options;
    const { space, keepsHistory, total } = this.#usage;
    const capacity = space.capacity ?? Math.max(ASSUMED_CAPACITY, 2 * (storageBytesMax ?? 0));
    const limit = storageBytesMax ?? Math.min(Math.floor(capacity / 2), DEFAULT_BYTES_MAX);
    const { total: pending } = this.#pending;
    const charged = trustsClients === true ? space.used : total;
    return {
      limit,
      free: Math.floor(Math.min(limit - charged, NEW_DATA_UNTIL * capacity - space.used) - pending),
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

  #refuse(bound: "network" | "total", { problem, advice }: Problem): never {
    this.#refused[bound]++;
    throw new RetryLaterError(bound === "total" ? "storage_full" : "share_used", problem, RETRY_SECONDS, {
      advice,
    });
  }
}
