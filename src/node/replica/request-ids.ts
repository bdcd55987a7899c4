/**
 * Numbers for requests, as etcd makes them: 16 bits of the member's id, then 48 that count on from the time of the
 * start, so that they do not come again after a restart. Pure. Source: etcd `pkg/idutil/id.go`.
 */
import type { NodeId } from "../raft/message.ts";

const SUFFIX_BITS = 48n;
const SUFFIX_LIMIT = 2 ** 48;
/** Bits of a suffix that count within a millisecond. */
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

  /** The next suffix: a safe integer, unlike the id, and as good a name among the requests of one member. */
  next(): number {
    this.#suffix = (this.#suffix + 1) % SUFFIX_LIMIT;
    return this.#suffix;
  }

  /** The whole id, as it goes through the log. */
  idOf(suffix: number): bigint {
    return this.#prefix | BigInt(suffix);
  }

  /** Undefined for an id that another member has given, unless the last 16 bits of its own are the same. */
  suffixOf(id: bigint): number | undefined {
    return id >> SUFFIX_BITS === this.#prefix >> SUFFIX_BITS
      ? Number(BigInt.asUintN(Number(SUFFIX_BITS), id))
      : undefined;
  }
}
