/** Loaded into a server with `--import`. It tells the test the bytes that are still in use. */

import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { getHeapSpaceStatistics } from "node:v8";
import { serveCalls } from "#test/support/lab/rig/helper.ts";

const SETTLED_BYTES = 10_000;

/** Compiled code grows and shrinks between two measurements, so its spaces do not count. */
function countBytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name: name }) => !/code|trusted/.test(name));
  return spaces.reduce((sum, { space_used_size: bytes }) => sum + bytes, process.memoryUsage().external);
}

/** V8 frees buffers some time after it has collected them, so this repeats until the total stops falling. */
async function measureLiveBytes(): Promise<number> {
  for (let last = Number.POSITIVE_INFINITY; ;) {
    // V8 keeps the subject of the latest match. That is one string for the whole process, not one for each request.
    /./.test(" ");
    globalThis.gc?.();
    await pause(20);
    const bytes = countBytes();
    if (bytes > last - SETTLED_BYTES) return Math.min(bytes, last);
    last = bytes;
  }
}

/**
 * Returns the resident memory of malloc's main arena, which holds the buffers, and also what no API reports: sockets,
 * parsers and OpenSSL's state. Linux only.
 */
function countNativeBytes(): number {
  const arenas = readFileSync("/proc/self/smaps", "utf8").matchAll(/\[heap\]\n[^]*?^Rss: +(\d+) kB/gm);
  return 1024 * [...arenas].reduce((sum, [, kib]) => sum + Number(kib), 0);
}

async function measure(scope?: "with native memory"): Promise<number> {
  const bytes = await measureLiveBytes();
  return scope === "with native memory" ? bytes - process.memoryUsage().external + countNativeBytes() : bytes;
}

export interface Probe {
  readonly measure: typeof measure;
}

serveCalls<Probe>({ measure });
