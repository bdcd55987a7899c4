/** Describes the machine for the report. */
import { closeSync, fdatasyncSync, openSync, readFileSync, rmSync, writeSync } from "node:fs";
import { arch, availableParallelism, cpus, loadavg, platform, release, totalmem } from "node:os";
import { join } from "node:path";
import { captureOutput } from "./processes.ts";
import { computeMedian, computeQuantile } from "./rounds.ts";

const SYNC_COUNT = 200;
const SYNC_BYTES = 4096;

export interface Machine {
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGib: number;
  readonly system: string;
  readonly filesystem: string;
  /** The latency of appending 4 KiB and calling fdatasync in the data folder. */
  readonly syncMs: readonly [median: number, p99: number];
  /** The one-minute load average before the run. */
  readonly loadBefore: number;
  readonly node: string;
  readonly commit: string;
  readonly date: string;
}

export function describeMachine(dataFolder: string): Machine {
  return {
    cpu: cpus()[0]?.model ?? "unknown",
    cores: availableParallelism(),
    memoryGib: Math.round(totalmem() / 2 ** 30),
    system: `${platform()} ${release()} ${arch()}`,
    filesystem: findFilesystem(dataFolder),
    syncMs: measureSyncLatency(dataFolder),
    loadBefore: loadavg()[0] ?? 0,
    node: process.version,
    commit: captureOutput("git", ["-C", import.meta.dirname, "describe", "--always", "--dirty"]),
    date: new Date().toISOString(),
  };
}

/** Returns the file system type of the longest mount point that contains the folder. */
function findFilesystem(folder: string): string {
  let best: readonly string[] = [];
  for (const line of readFileSync("/proc/mounts", "utf8").split("\n")) {
    const fields = line.split(" ");
    const mount = fields[1] ?? "";
    const above = mount !== "" && `${folder}/`.startsWith(mount.endsWith("/") ? mount : `${mount}/`);
    if (above && mount.length >= (best[1]?.length ?? 0)) best = fields;
  }
  return best[2] ?? "unknown";
}

function measureSyncLatency(folder: string): readonly [number, number] {
  const path = join(folder, "sync-latency");
  const file = openSync(path, "w");
  const page = Buffer.alloc(SYNC_BYTES);
  const times: number[] = [];
  for (let at = 0; at < SYNC_COUNT; at++) {
    const start = performance.now();
    writeSync(file, page);
    fdatasyncSync(file);
    times.push(performance.now() - start);
  }
  closeSync(file);
  rmSync(path);
  return [computeMedian(times), computeQuantile(times, 0.99)];
}

export function formatMachine(machine: Machine): string {
  const [median, p99] = machine.syncMs;
  return [
    `machine  ${machine.cpu}, ${machine.cores} cores, ${machine.memoryGib} GiB, ${machine.system}`,
    `data     ${machine.filesystem}; write and fdatasync of 4 KiB: median ${median.toFixed(2)} ms, p99 ${p99.toFixed(2)} ms`,
    `before   load average ${machine.loadBefore.toFixed(2)}`,
    `runtime  node ${machine.node}, quorate ${machine.commit}, ${machine.date}`,
  ].join("\n");
}
