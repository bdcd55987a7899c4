/**
 * Limits what each client can make the registry store: `--registration-limit` and `--store-write-limit`. A client may use
 * a whole quota at once, as it does when a data centre starts. Its last request may overdraw the quota, so that no token
 * is too large for it.
 */
import { ClientBuckets } from "#lib/limits/client-buckets.ts";
import { plural } from "#lib/plural.ts";
import type { Cluster } from "../rules/cluster.ts";
import { RetryLaterError } from "../rules/refusal.ts";

const HOUR_SECONDS = 3600;
const DAY_SECONDS = 24 * HOUR_SECONDS;
const MIB = 1024 * 1024;
const CLIENTS_MAX = 100_000;
/** The bytes that etcd stores for a change besides the token's name and state. */
const OVERHEAD_BYTES = 300;

export interface QuotaOptions {
  /** New members per client and hour. They use disk space until their token expires. Default: 0, which means no limit. */
  readonly registrationLimit?: number;
  /**
   * MiB per client and day. Counting requests is not enough for etcd, where every change rewrites its whole token, and
   * each version stays until a compaction. Default: 0, which means no limit.
   */
  readonly storeWriteLimit?: number;
}

/**
 * Pays for storing a cluster: by default once, and with no new member. A decision that runs again pays only the difference.
 * @throws RetryLaterError too_many_registrations, too_many_writes. A refused request pays nothing.
 */
export type Charge = (
  cluster: Cluster,
  cost?: { readonly writes?: number; readonly registrations?: number },
) => void;

export class Quotas {
  readonly #registrations: ClientBuckets;
  readonly #bytes: ClientBuckets;
  readonly #monotonicNow: () => number;

  constructor({ registrationLimit = 0, storeWriteLimit = 0 }: QuotaOptions, monotonicNow: () => number) {
    this.#registrations = bucketsOf(registrationLimit, HOUR_SECONDS);
    this.#bytes = bucketsOf(storeWriteLimit * MIB, DAY_SECONDS);
    this.#monotonicNow = monotonicNow;
  }

  /** Returns the charge for one request. Without an address, the request is the service's own, and free. */
  chargeFor(from: string | undefined): Charge {
    const paid = { registrations: 0, bytes: 0 };
    return (cluster, { writes = 1, registrations = 0 } = {}) => {
      if (from === undefined) return;
      const now = this.#monotonicNow();
      if (registrations > 0 && paid.registrations === 0) this.#checkRegistrations(from, now);
      if (paid.bytes === 0) this.#checkBytes(from, now);
      const bytes = this.#bytes.quota.burst === 0 ? 0 : writes * storedBytes(cluster);
      if (registrations > paid.registrations) {
        this.#registrations.spend(from, now, registrations - paid.registrations);
        paid.registrations = registrations;
      }
      if (bytes > paid.bytes) {
        this.#bytes.spend(from, now, bytes - paid.bytes);
        paid.bytes = bytes;
      }
    };
  }

  /** Pays for a write that can be omitted. It gets only the first half of the quota, and so never locks members out. */
  chargeIfSpare(from: string, cluster: Cluster): boolean {
    if (this.#bytes.secondsUntil(from, this.#monotonicNow(), this.#bytes.quota.burst / 2) > 0) return false;
    this.chargeFor(from)(cluster);
    return true;
  }

  #checkRegistrations(from: string, now: number): void {
    const seconds = this.#registrations.secondsUntil(from, now);
    if (seconds === 0) return;
    const members = plural(this.#registrations.quota.burst, "new member");
    throw new RetryLaterError(
      "too_many_registrations",
      `${from} has reached --registration-limit, which allows ${members} an hour; try again in ${Math.ceil(seconds / 60)} min`,
      seconds,
    );
  }

  #checkBytes(from: string, now: number): void {
    const seconds = this.#bytes.secondsUntil(from, now);
    if (seconds === 0) return;
    throw new RetryLaterError(
      "too_many_writes",
      `the changes from ${from} have reached --store-write-limit (${this.#bytes.quota.burst / MIB} MiB a day); try again in ${seconds} s`,
      seconds,
    );
  }
}

function bucketsOf(quota: number, periodSeconds: number): ClientBuckets {
  return new ClientBuckets({ burst: quota, perSecond: quota / periodSeconds, clientsMax: CLIENTS_MAX });
}

/** The name is also in the token's key, and in the key and value that schedule its expiry. */
function storedBytes(cluster: Cluster): number {
  return OVERHEAD_BYTES + 3 * Buffer.byteLength(cluster.token) + Buffer.byteLength(JSON.stringify(cluster));
}
