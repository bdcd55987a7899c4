/**
 * Limits the bytes that each client makes a shared registry write. Counting requests is not enough there: every change
 * rewrites its whole token, and etcd keeps each version until a compaction. A client may use a whole day's allowance at
 * once, and regains it gradually.
 */
import { LRUCache } from "lru-cache";
import { clientKey } from "#lib/limits/per-client-limit.ts";
import type { Cluster } from "../rules/cluster.ts";
import { RetryLaterError } from "../rules/refusal.ts";

const DAY_MS = 24 * 3_600_000;
const MIB = 1024 * 1024;
/** Beyond this number, the client that has been idle longest regains its allowance. */
const CLIENTS_MAX = 100_000;
/** The bytes that etcd stores for a change besides the token's name and state. */
const OVERHEAD_BYTES = 300;

/**
 * Pays for storing a cluster `writes` times. A decision that runs again pays only for the cluster's growth.
 * @throws RetryLaterError too_many_writes.
 */
export type Charge = (cluster: Cluster, writes?: number) => void;

export class WriteLimit {
  readonly #mibPerDay: number;
  readonly #monotonicNow: () => number;
  /** When each client will have regained its whole allowance. */
  readonly #regainedAt = new LRUCache<string, number>({ maxSize: CLIENTS_MAX, sizeCalculation: () => 1 });

  /** @param mibPerDay The limit for each client. 0 disables it. */
  constructor(mibPerDay: number, monotonicNow: () => number) {
    this.#mibPerDay = mibPerDay;
    this.#monotonicNow = monotonicNow;
  }

  /** Returns the charge for one request. Without an address, the request is the service's own, and free. */
  chargeFor(from: string | undefined): Charge {
    let paidBytes = 0;
    return (cluster, writes = 1) => {
      if (this.#mibPerDay === 0 || from === undefined) return;
      // The last write may overdraw the allowance. A refusal then costs nothing, and no token is too large for the limit.
      const waitSeconds = Math.ceil((this.#debtMs(from) - DAY_MS) / 1000);
      if (waitSeconds > 0 && paidBytes === 0)
        throw new RetryLaterError(
          "too_many_writes",
          `the changes from ${from} have reached --store-write-limit (${this.#mibPerDay} MiB a day); try again in ${waitSeconds} s`,
          waitSeconds,
        );
      const dueBytes = Math.max(0, writes * storedBytes(cluster) - paidBytes);
      paidBytes += dueBytes;
      const debtMs = this.#debtMs(from) + (DAY_MS * dueBytes) / (this.#mibPerDay * MIB);
      // An address from a header is a substring, which keeps the whole header in memory. Its clone does not.
      const client = clientKey(from);
      this.#regainedAt.set(
        this.#regainedAt.has(client) ? client : structuredClone(client),
        this.#monotonicNow() + debtMs,
      );
    };
  }

  /** Pays for a write that can be omitted. It gets only the first half of the allowance, and so never locks members out. */
  chargeIfSpare(from: string, cluster: Cluster): boolean {
    if (this.#debtMs(from) > DAY_MS / 2) return false;
    this.chargeFor(from)(cluster);
    return true;
  }

  #debtMs(from: string): number {
    const now = this.#monotonicNow();
    return Math.max(0, (this.#regainedAt.get(clientKey(from)) ?? now) - now);
  }
}

/** The name is also in the token's key, and in the key and value that schedule its expiry. */
function storedBytes(cluster: Cluster): number {
  return OVERHEAD_BYTES + 3 * Buffer.byteLength(cluster.token) + Buffer.byteLength(JSON.stringify(cluster));
}
