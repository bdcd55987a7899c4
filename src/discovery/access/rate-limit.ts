/** Applies `--rate-limit` to new tokens. */
import { ClientBuckets } from "#lib/limits/client-buckets.ts";
import { RetryLaterError } from "../rules/refusal.ts";

/** A bucket is full again after a second, so only the clients of the last second matter. */
const CLIENTS_MAX = 10_000;

export class RateLimit {
  /** The requests refused since the start. */
  refused = 0;
  /** Gets the client's address for each of them. */
  onRejected: ((from: string) => void) | undefined;
  readonly #buckets: ClientBuckets;
  readonly #monotonicNow: () => number;

  /** @param perSecond The rate for each address, and also its burst. 0 disables the limit. */
  constructor(perSecond: number, monotonicNow: () => number = () => performance.now()) {
    this.#buckets = new ClientBuckets({ burst: perSecond, perSecond, clientsMax: CLIENTS_MAX });
    this.#monotonicNow = monotonicNow;
  }

  /** Counts a request. @throws RetryLaterError too_many_requests. */
  admit(from: string): void {
    const now = this.#monotonicNow();
    const seconds = this.#buckets.take(from, now);
    if (seconds === 0) return;
    this.refused++;
    this.onRejected?.(from);
    const level = this.#buckets.findEmptyLevel(from, now);
    throw new RetryLaterError("too_many_requests", `too many new tokens from your ${level}`, seconds, {
      advice: `try again in ${seconds} s`,
    });
  }
}
