/** Loaded into the service with `--import`. /proc only counts CPU time in steps of 10 ms, and knows nothing about the heap. */
import { serveCalls } from "#test/support/lab/rig/helper.ts";

const probe = {
  readCpuMs(): number {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  /** Returns the bytes of the objects and buffers that are still in use. */
  measureHeap(): number {
    globalThis.gc?.();
    const { heapUsed, external } = process.memoryUsage();
    return heapUsed + external;
  },
};

export type Probe = typeof probe;

serveCalls(probe);
