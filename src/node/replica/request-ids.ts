/**
 * Generates request ids as etcd does: 16 bits of the member id, then a 48-bit counter. The counter is seeded with the
 * start time, so ids do not recur after a restart. Pure. Source: etcd `pkg/idutil/id.go`.
 */
import type { NodeId } from "#raft/message.ts";

const SUFFIX_BITS = 48n;
const SUFFIX_LIMIT = 2 ** 48;
/** The low eight bits count within a millisecond. */
const COUNT_FACTOR = 2 ** 8;
const MILLISECONDS_LIMIT = 2 ** 40;

export class RequestIds {
  readonly #prefix: bigint;
  #suffix: number;

  /** @param startedAtMs Unix milliseconds. */
  constructor(memberId: NodeId, startedAtMs: number) {
    this.#prefix = BigInt.asUintN(16, memberId) << SUFFIX_BITS;
    this.#suffix = (Math.floor(startedAtMs) % MILLISECONDS_LIMIT) * COUNT_FACTOR;
  }

  /** Returns the next suffix. Unlike the full id it is a safe integer, so it serves as the local ticket. */
  next(): number {
    this.#suffix = (this.#suffix + 1) % SUFFIX_LIMIT;
    return this.#suffix;
  }

  /** Returns the full id, as written to the log. */
  toFullId(suffix: number): bigint {
    return this.#prefix | BigInt(suffix);
  }

  /**
   * Returns the suffix of an id. Returns undefined for another member's request, unless both member ids end in the same
   * 16 bits.
   */
  toSuffix(id: bigint): number | undefined {
    return id >> SUFFIX_BITS === this.#prefix >> SUFFIX_BITS
      ? Number(BigInt.asUintN(Number(SUFFIX_BITS), id))
      : undefined;
  }
}
