/** Derives the service's memory budget from the memory that the process may use, and divides it. */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import type { BudgetLimits } from "#lib/limits/memory-budget.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

/**
 * The charge for each long-lived thing, in bytes. `test/unit/memory` measures them, and fails if one is too low or
 * much too high.
 */
export const SIZES = {
  /** A socket with its parser, its buffers in the kernel and one request in progress. */
  connection: 20 * KIB,
  /** With small requests and responses. Larger ones are charged on top. */
  tls: 72 * KIB,
  http2: 12 * KIB,
  call: 6 * KIB,
  bridgedRequest: 12 * KIB,
  pipelinedRequest: 4 * KIB,
  /** A long poll or a live page. A page is also charged its content. */
  openResponse: 12 * KIB,
  /** A v3 watch, which is also charged its keys. */
  watch: 1 * KIB,
  /** A read that waits for the store. */
  read: 8 * KIB,
} as const;

/** The memory that the process needs without clients: Node, the code, V8's young generation and SQLite's page cache. */
const REST_BYTES = 192 * MIB;
/** The budget gets this share of the remaining memory and of V8's heap limit. The other half is room for garbage. */
const LIVE_SHARE = 0.5;
/** The budget on a machine that is too small for the service. It is enough for about a hundred waiting members. */
const BUDGET_BYTES_MIN = 16 * MIB;
/** With less memory than this, even the smallest budget does not fit. */
export const MEMORY_BYTES_MIN = REST_BYTES + BUDGET_BYTES_MIN / LIVE_SHARE;

export interface MemoryPlan {
  /** The memory that the process may use. */
  readonly limitBytes: number;
  /** The sum of the parts below. */
  readonly budgetBytes: number;
  /** Connections, and all that lives on them. */
  readonly clients: BudgetLimits;
  readonly tokenCacheBytes: number;
  readonly dnsCacheBytes: number;
  /**
   * The `InFlightLimit` for reads of the registry. They have a part of their own, because closing a read's connection
   * does not free its memory.
   */
  readonly readsMax: number;
}

/**
 * @param limitBytes Default: the limit of the process's cgroup, or else the machine's memory.
 * @param heapBytes V8 ends the process when its heap reaches this size, however much memory is free.
 */
export function planMemory(
  limitBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY),
  heapBytes = getHeapStatistics().heap_size_limit,
): MemoryPlan {
  const liveBytes = Math.max(BUDGET_BYTES_MIN, Math.min(limitBytes - REST_BYTES, heapBytes) * LIVE_SHARE);
  const sixteenth = Math.floor(liveBytes / 16);
  return {
    limitBytes,
    budgetBytes: 16 * sixteenth,
    clients: { hardBytes: 12 * sixteenth, roomBytes: 4 * sixteenth, softBytes: 2 * sixteenth, sizes: SIZES },
    tokenCacheBytes: 2 * sixteenth,
    dnsCacheBytes: sixteenth,
    // The limit admits as many again from networks that have few reads in flight.
    readsMax: Math.floor(sixteenth / SIZES.read / 2),
  };
}
