/** Applies `--rate-limit` to new tokens. */
import { ClientBuckets } from "#lib/limits/client-buckets.ts";
import { RetryLaterError } from "../rules/rejection.ts";

/** A bucket is full again after a second, so only the clients of the last second matter. */
const CLIENTS_MAX = 10_000;

export class RateLimit {
  /** The number of requests rejected since the start. */
  rejectedCount = 0;
  /** Called with the client's address for each rejected request. */
  onRejected: ((from: string) => void) | undefined;
  readonly #buckets: Record<"keyed" | "other", ClientBuckets>;
  readonly #monotonicNow: () => number;

  /** @param perSecond The rate for each address, and also its burst. 0 disables the limit. */
  constructor(perSecond: number, monotonicNow: () => number = () => performance.now()) {
    const quota = { burst: perSecond, perSecond, clientsMax: CLIENTS_MAX };
    this.#buckets = { keyed: new ClientBuckets(quota), other: new ClientBuckets(quota) };
    this.#monotonicNow = monotonicNow;
  }

  /**
   * Counts a request.
   * @param hasStrongKey Such requests are counted separately, so that anonymous clients in the same network cannot use
   * up their rate.
   * @throws RetryLaterError too_many_requests.
   */
  admit(from: string, hasStrongKey = false): void {
    const buckets = hasStrongKey ? this.#buckets.keyed : this.#buckets.other;
    const now = this.#monotonicNow();
    const seconds = buckets.take(from, now);
    if (seconds === 0) return;
    this.rejectedCount++;
    this.onRejected?.(from);
    const level = buckets.findEmptyLevel(from, now);
    throw new RetryLaterError("too_many_requests", `too many new tokens from your ${level}`, seconds, {
      advice: `try again in ${seconds} s`,
    });
  }
}
