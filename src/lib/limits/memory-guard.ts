/**
 * Catches the memory that the budget's charges miss, as Envoy's overload manager does. It measures the whole process,
 * and resets connections before V8 or the kernel would end it. A full budget stays below its thresholds, so it only acts
 * if there is a bug. See docs/internals/fairness.md.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { BlindSpot } from "../log/blind-spot.ts";

const CHECK_MS = 100;
/** Above this share of the heap limit, the guard collects garbage. */
const COLLECT_SHARE = 0.75;
/** It acts if this share of the heap limit remains. */
const LIVE_SHARE = 0.6;
/** Resident memory is at a new peak when it exceeds the previous one by this factor. */
const PEAK_FACTOR = 1.01;
const NO_RESIDENT_SIZE = "cannot read /proc/self/stat, so only the heap is kept within --memory-limit";

export interface GuardLimits {
  /** The limit for the heap and the Buffers together. */
  readonly heapBytes: number;
  /** The guard acts at each new peak of resident memory above this size. */
  readonly residentBytes: number;
}

export interface MemoryUse {
  /** The heap and the Buffers. */
  readonly heapBytes: number;
  readonly residentBytes: number;
}

export interface GuardedConnection {
  readonly network: string;
  /** The bytes that the connection has received and sent for that network. */
  readonly trafficBytes: number;
  evict(): void;
}

export interface GuardOptions {
  readonly limits: GuardLimits;
  readonly connections: ReadonlySet<GuardedConnection>;
  readonly blindSpot?: BlindSpot;
  /** @param network Undefined if the connections of all networks were reset. */
  readonly onReset: (network: string | undefined, use: MemoryUse) => void;
}

export class MemoryGuard {
  readonly #options: GuardOptions;
  readonly #memory: typeof PROCESS_MEMORY;
  readonly #timer = setInterval(() => this.#check(), CHECK_MS).unref();
  /** The clients that the previous check has reset. */
  #lastReset: "nobody" | "network" | "everybody" = "nobody";
  /** Resident memory seldom falls, so only growth beyond the peak at the last reset counts. */
  #peakBytes = 0;
  /** The heap that remained too large without any connection. Resetting them again would only lock everybody out. */
  #stuckBytes = 0;

  constructor(options: GuardOptions, memory = PROCESS_MEMORY) {
    this.#options = options;
    this.#memory = memory;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #check(): void {
    const { limits, connections, blindSpot, onReset } = this.#options;
    const lastReset = this.#lastReset;
    this.#lastReset = "nobody";
    let use = this.#memory.measure();
    blindSpot?.record(use.residentBytes > 0 ? undefined : NO_RESIDENT_SIZE);
    if (use.residentBytes < limits.residentBytes) this.#peakBytes = 0;
    if (use.heapBytes < limits.heapBytes * LIVE_SHARE) this.#stuckBytes = 0;
    if (!this.#isAbove(use, lastReset === "nobody" ? COLLECT_SHARE : LIVE_SHARE)) return;

    // V8 frees Buffers in the background, and only the next collection waits for that.
    for (let collections = 0; collections < 2; collections++) {
      this.#memory.collectGarbage();
      use = this.#memory.measure();
      if (!this.#isAbove(use, LIVE_SHARE)) return;
    }

    this.#peakBytes = Math.max(this.#peakBytes, use.residentBytes);
    if (lastReset === "everybody") {
      this.#stuckBytes = use.heapBytes;
      return;
    }
    const network = lastReset === "nobody" ? findBusiestNetwork(connections) : undefined;
    for (const connection of connections)
      if (network === undefined || connection.network === network) connection.evict();
    this.#lastReset = network === undefined ? "everybody" : "network";
    onReset(network, use);
  }

  /** Whether resident memory is at a new peak, or the heap has used this share of the room that it has. */
  #isAbove(use: MemoryUse, heapShare: number): boolean {
    const { limits } = this.#options;
    if (use.residentBytes > Math.max(limits.residentBytes, this.#peakBytes * PEAK_FACTOR)) return true;
    return use.heapBytes - this.#stuckBytes > (limits.heapBytes - this.#stuckBytes) * heapShare;
  }
}

/** Traffic decides, because the network with the most connections is usually just a large cluster that waits. */
function findBusiestNetwork(connections: Iterable<GuardedConnection>): string | undefined {
  const totals = new Map<string, number>();
  for (const { network, trafficBytes } of connections)
    totals.set(network, (totals.get(network) ?? 0) + trafficBytes);
  const [busiest] = [...totals].toSorted(([, a], [, b]) => b - a);
  return busiest?.[0];
}

let gc: (() => void) | undefined;

const PROCESS_MEMORY = {
  measure(): MemoryUse {
    const { used_heap_size: used, external_memory: external } = getHeapStatistics();
    return { heapBytes: used + external, residentBytes: readResidentBytes() };
  },
  collectGarbage(): void {
    // The flag is set late, because changing a flag invalidates the compile cache. It only applies to new contexts.
    if (gc === undefined) setFlagsFromString("--expose-gc");
    gc ??= runInNewContext("gc") as () => void;
    gc();
  },
};

function readResidentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    // On Linux this opens a file, which fails while the process has no descriptor left.
    return 0;
  }
}
