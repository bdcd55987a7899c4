/**
 * Stores rejected registrations in their tokens. Anybody with a token can cause refusals, and etcd rewrites the whole
 * token for each one, so the writes have a budget in bytes per second. When it is used up, tokens wait in a queue, and
 * the waiting refusals of one token share a write.
 */

import { copyStrings } from "#lib/bytes/copy-strings.ts";
import { TokenBucket } from "#lib/limits/token-bucket.ts";
import type { Registry } from "../registry/registry.ts";
import type { RefusedRegistration, Token, TokenCluster } from "../rules/cluster.ts";
import { estimateBytes } from "../rules/footprint.ts";
import { withRefusal } from "../rules/registration/refused-registrations.ts";
import { isCluster } from "../rules/token-state.ts";
import type { StorageLimit } from "./storage-limit.ts";

const BYTES_PER_SECOND = 32 * 1024;
const BURST_BYTES = 1024 * 1024;
/** The cost of the smallest write, which is one page on disk. */
const WRITE_BYTES_MIN = 4096;
/**
 * The maximum number of tokens that wait for the budget, about 10 MB at most. The refusals of further tokens are only
 * logged.
 */
const WAITING_MAX = 400;
const RETRY_MS = 1000;

interface Unwritten {
  /** Distinguishes a custom token from an earlier or later token with the same name. */
  readonly createdIndex: number;
  readonly refusals: readonly RefusedRegistration[];
  readonly bytes: number;
}

export class RefusalWriter {
  readonly #registry: Pick<Registry, "update">;
  readonly #storage: StorageLimit;
  readonly #monotonicNow: () => number;
  readonly #waiting = new Map<Token, Unwritten>();
  readonly #budget: TokenBucket;
  #timer: NodeJS.Timeout | undefined;

  constructor(registry: Pick<Registry, "update">, storage: StorageLimit, monotonicNow: () => number) {
    this.#registry = registry;
    this.#storage = storage;
    this.#budget = new TokenBucket(BURST_BYTES, BYTES_PER_SECOND, monotonicNow());
    this.#monotonicNow = monotonicNow;
  }

  /** Resolves when the refusal is stored or queued. Never rejects. */
  async add(cluster: TokenCluster, refusal: RefusedRegistration): Promise<void> {
    const { token, createdIndex, refusals: stored = [] } = cluster;
    const earlier = this.#waiting.get(token);
    if (
      earlier === undefined &&
      (this.#waiting.size >= WAITING_MAX || withRefusal(stored, refusal) === stored)
    )
      return;
    const refusals = withRefusal(
      earlier?.createdIndex === createdIndex ? earlier.refusals : [],
      // The refusal can wait for minutes, and its strings can be slices that keep the whole request in memory.
      copyStrings(refusal),
    );
    const after = { ...cluster, refusals: [...stored, ...refusals] };
    const reservation = this.#storage.createReservation(refusal.address);
    try {
      reservation.charge(cluster, { ...cluster, refusals: withRefusal(stored, refusal) });
    } catch {
      // The storage limit leaves no room for the refusal, but it has been logged.
      return;
    } finally {
      reservation.close();
    }
    const bytes = Math.max(WRITE_BYTES_MIN, estimateBytes(after));
    this.#waiting.set(token, { createdIndex, refusals, bytes });
    await this.#drain();
  }

  /** Writes the waiting refusals, regardless of the budget. */
  async close(): Promise<void> {
    clearTimeout(this.#timer);
    await Promise.all([...this.#waiting].map(([token, unwritten]) => this.#write(token, unwritten)));
  }

  async #drain(): Promise<void> {
    const now = this.#monotonicNow();
    const writes: Promise<void>[] = [];
    for (const [token, unwritten] of this.#waiting) {
      if (this.#budget.getTokens(now) < 0) break;
      this.#budget.take(now, unwritten.bytes);
      writes.push(this.#write(token, unwritten));
    }
    clearTimeout(this.#timer);
    if (this.#waiting.size > 0) this.#timer = setTimeout(() => void this.#drain(), RETRY_MS).unref();
    await Promise.all(writes);
  }

  async #write(token: Token, { createdIndex, refusals }: Unwritten): Promise<void> {
    this.#waiting.delete(token);
    try {
      await this.#registry.update(token, (stored) => {
        if (!isCluster(stored) || stored.createdIndex !== createdIndex) return { result: undefined };
        const all = refusals.reduce(withRefusal, stored.refusals ?? []);
        if (all === stored.refusals) return { result: undefined };
        const after = { ...stored, refusals: all };
        // `add` has checked each refusal alone, but together they can be too large.
        this.#storage.checkSize(stored, after);
        return { result: undefined, states: [after] };
      });
    } catch {
      // Ignore the error, so that the member gets the reason for its refusal instead of the store's error. The refusal
      // has been logged.
    }
  }
}
