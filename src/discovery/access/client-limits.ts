/** The limits on one client's open polls, on its rate of new tokens, and on the requests that are handled at once. */

import { ClientBuckets } from "#lib/limits/client-buckets.ts";
import { FairSlots, Slot, type SlotRequest } from "#lib/limits/fair-slots.ts";
import { PerClientLimit } from "#lib/limits/per-client-limit.ts";
import { MEDIUM_REQUEST_BYTES_MAX, SMALL_REQUEST_BYTES_MAX } from "../config/limits.ts";
import type { MemoryPlan } from "../config/memory-plan.ts";
import { RetryLaterError } from "../rules/rejection.ts";

/** Applies `--client-limit` to long polls, watches and live pages, and ends all of them at shutdown. */
export class OpenPolls {
  readonly #open = new Set<() => void>();
  readonly #clients: PerClientLimit;
  readonly #onLimit: (client: string) => void;
  #isStopping = false;

  /** @param clientMax The limit for each address. 0 disables it. */
  constructor(clientMax: number, onLimit: (client: string) => void) {
    this.#clients = new PerClientLimit(clientMax);
    this.#onLimit = onLimit;
  }

  get size(): number {
    return this.#open.size;
  }

  /**
   * Registers an open poll.
   * @param end Ends the poll in a way that makes its client retry.
   * @returns a function to call when the poll has ended, or undefined if the client has reached its limit.
   */
  add(client: string, end: () => void): (() => void) | undefined {
    const slots = this.#clients.getSlots(client, () => this.#onLimit(client));
    if (!slots.take()) return undefined;
    if (this.#isStopping) queueMicrotask(end);
    this.#open.add(end);
    return () => {
      if (this.#open.delete(end)) slots.release();
    };
  }

  /** Returns the error for a client that `add` has just rejected. */
  describeLimit(client: string): string {
    const level = this.#clients.getSlots(client).fullLevel ?? "address";
    return `too many long polls and watches from your ${level} (--client-limit); try again later`;
  }

  /** Ends all open polls. Polls that are added later end immediately. */
  endAll(): void {
    this.#isStopping = true;
    for (const end of this.#open) end();
  }
}

/** A bucket is full again after a second, so only the clients of the last second matter. */
const CLIENTS_MAX = 10_000;

/** Applies `--rate-limit` to new tokens. */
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

/** The slots that HTTP and gRPC share. Each size has its own, so that large requests cannot delay a bootstrap. */
export class RequestSlots {
  readonly #small: FairSlots;
  readonly #medium: FairSlots;
  readonly #large: FairSlots;

  constructor({ small, medium, large }: MemoryPlan["slots"]) {
    this.#small = new FairSlots(small);
    this.#medium = new FairSlots(medium);
    this.#large = new FairSlots(large);
  }

  get delayedCounts(): MemoryPlan["slots"] {
    return {
      small: this.#small.delayedCount,
      medium: this.#medium.delayedCount,
      large: this.#large.delayedCount,
    };
  }

  /** Returns a slot that has yet to be taken. @param bytes The size of the input that the handler may decode. */
  claim(bytes: number, ip: string, request: SlotRequest): Slot {
    if (bytes <= SMALL_REQUEST_BYTES_MAX) return new Slot(this.#small, ip, request);
    return new Slot(bytes <= MEDIUM_REQUEST_BYTES_MAX ? this.#medium : this.#large, ip, request);
  }
}
