/** Derives the service's memory budget from the memory that the process may use, and divides it. */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import type { BudgetLimits } from "#lib/limits/memory-budget.ts";
import type { GuardLimits } from "#lib/limits/memory-guard.ts";

const KIB = 1024;
const MIB = 1024 * KIB;

/** The fixed charges, in bytes. `test/unit/memory` fails if one is too low. */
export const SIZES = {
  /** A socket with its parser and one open request, such as a long poll, a live page or a stream with its watches. */
  connection: 52 * KIB,
  tls: 56 * KIB,
  /** Each further HTTP/2 stream or pipelined request. */
  stream: 64 * KIB,
} as const;

/** The memory that the process needs without clients: Node, the code, V8's young generation and SQLite's page cache. */
const REST_BYTES = 192 * MIB;
/** The budget gets this share of the remaining memory and of V8's heap limit. The other half is room for garbage. */
const LIVE_SHARE = 0.5;
/** The budget on a machine that is too small for the service. It is enough for about a hundred waiting members. */
const BUDGET_BYTES_MIN = 16 * MIB;
/** With less memory than this, even the smallest budget does not fit. */
export const MEMORY_BYTES_MIN = REST_BYTES + BUDGET_BYTES_MIN / LIVE_SHARE;
/** The guard watches resident memory above this share of the limit. */
const RESIDENT_SHARE = 0.8;
/** A low memory limit does not reduce the guard's heap limit below this, because the heap also holds the code. */
const GUARDED_HEAP_BYTES_MIN = 256 * MIB;
/** The heap counts as at most this multiple of V8's old generation, so that the guard acts before that is full. */
const OLD_GENERATION_FACTOR = 1.2;
/**
 * For this much budget, the service gets one set of slots. A set admits 272 KiB of input, and decoding makes an input
 * at most 32 times larger (`test/unit/memory`), which comes to 8.5 MiB.
 */
const BUDGET_BYTES_PER_SLOT_SET = 36 * MIB;
const SLOT_SET = { small: 64, medium: 8, large: 1 };

export interface MemoryPlan {
  /** The memory that the process may use. */
  readonly limitBytes: number;
  readonly guard: GuardLimits;
  /** The sum of the parts below. */
  readonly budgetBytes: number;
  /** Connections, and all that lives on them. */
  readonly clients: BudgetLimits;
  readonly tokenCacheBytes: number;
  readonly dnsCacheBytes: number;
  /**
   * How many requests of each size may be handled at once. They get the last sixteenth of the budget, because closing a
   * connection does not free its running handler. Input that expands more than ninefold also uses the room for garbage.
   */
  readonly slots: Readonly<typeof SLOT_SET>;
}

/**
 * @param limitBytes Default: the limit of the process's cgroup, or else the machine's memory.
 * @param heapBytes V8 ends the process when its heap reaches this size, however much memory is free.
 */
export function planMemory(
  limitBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY),
  heapBytes = getHeapLimit(),
): MemoryPlan {
  const liveBytes = Math.max(BUDGET_BYTES_MIN, Math.min(limitBytes - REST_BYTES, heapBytes) * LIVE_SHARE);
  const sixteenth = Math.floor(liveBytes / 16);
  const residentBytes = Math.max(limitBytes * RESIDENT_SHARE, REST_BYTES + liveBytes);
  const sets = Math.max(1, Math.round(liveBytes / BUDGET_BYTES_PER_SLOT_SET));
  return {
    limitBytes,
    guard: {
      heapBytes: Math.min(heapBytes, Math.max(limitBytes - REST_BYTES, GUARDED_HEAP_BYTES_MIN)),
      // Below the minimum, the service exceeds its limit without any leak.
      residentBytes: limitBytes < MEMORY_BYTES_MIN ? Number.POSITIVE_INFINITY : residentBytes,
    },
    budgetBytes: 16 * sixteenth,
    clients: { hardBytes: 12 * sixteenth, roomBytes: 4 * sixteenth, softBytes: 2 * sixteenth, sizes: SIZES },
    tokenCacheBytes: 2 * sixteenth,
    dnsCacheBytes: sixteenth,
    slots: { small: sets * SLOT_SET.small, medium: sets * SLOT_SET.medium, large: sets * SLOT_SET.large },
  };
}

/** V8's own figure includes the young generation, which can be most of it if a flag has made the old one small. */
function getHeapLimit(): number {
  const { NODE_OPTIONS = "" } = process.env;
  const flags = [NODE_OPTIONS, ...process.execArgv].join(" ");
  const [, oldMib] = /.*--max[-_]old[-_]space[-_]size=(\d+)/.exec(flags) ?? [];
  const oldBytes = Number(oldMib) * MIB || Number.POSITIVE_INFINITY;
  return Math.min(getHeapStatistics().heap_size_limit, oldBytes * OLD_GENERATION_FACTOR);
}
