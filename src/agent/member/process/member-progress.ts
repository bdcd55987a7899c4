/** Tells a member that is on its way to serving from one that is stuck. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { MemberStatus } from "#agent/rules/machine-status.ts";
import { getDataPaths } from "#etcd-core/data-dir/data-paths.ts";
import { readOrEmpty } from "#lib/files/read-or-empty.ts";
import type { MemberSettings } from "../settings/agent-settings.ts";

/** A member counts as advancing for this long after its start, and after each sign of progress. */
const ADVANCING_MS = 15_000;
/** The kernel counts CPU time in steps of 10 ms, so rates are measured over at least this long. */
const SAMPLE_MS = 1000;
/** A start that uses less than this is only waiting. Elections and attempts to connect cost a little of both. */
const CPU_SHARE_MIN = 0.05;
const DISK_BYTES_PER_MS_MIN = 256;
/** The position of `utime` among the fields after the command's name, which `stime` follows. Source: proc_pid_stat(5). */
const CPU_FIELD = 11;
const CPU_TICK_MS = 10;

/** The CPU time and disk I/O of a member's processes so far. Both are 0 if the system does not report them. */
export interface ProcessWork {
  readonly cpuMs: number;
  readonly diskBytes: number;
}

/** Follows one run of a member. The times come from the monotonic clock. */
export class MemberProgress {
  #advancedAtMs: number;
  #sample: ProcessWork & { readonly atMs: number };
  /** Undefined while the member serves, so that its last work before a hang does not count as progress. */
  #position: { readonly appliedIndex: number; readonly snapshotBytes: number } | undefined;
  #hasStarted = false;

  constructor(startMs: number) {
    this.#advancedAtMs = startMs;
    this.#sample = { cpuMs: 0, diskBytes: 0, atMs: startMs };
  }

  /** Takes note of a status, and returns the value of `MemberStatus.isAdvancing`. */
  update(status: MemberStatus, measure: () => ProcessWork, nowMs: number): boolean {
    // A member shows its applied index as soon as its start is over.
    this.#hasStarted ||= status.appliedIndex !== undefined;
    // A member that serves has arrived, and one that the agent cannot read may be busy with its clients.
    if (status.serves !== false) {
      this.#position = undefined;
      this.#advancedAtMs = Number.NEGATIVE_INFINITY;
      return false;
    }
    const isWorking = !this.#hasStarted && this.#isWorking(status, measure, nowMs);
    if (this.#hasMoved(status) || isWorking) this.#advancedAtMs = nowMs;
    return nowMs - this.#advancedAtMs < ADVANCING_MS;
  }

  #hasMoved(status: MemberStatus): boolean {
    const before = this.#position;
    const { appliedIndex = before?.appliedIndex ?? 0, snapshotBytes = 0 } = status;
    this.#position = { appliedIndex, snapshotBytes };
    return (
      before !== undefined && (appliedIndex > before.appliedIndex || snapshotBytes > before.snapshotBytes)
    );
  }

  #isWorking({ cluster }: MemberStatus, measure: () => ProcessWork, nowMs: number): boolean {
    const before = this.#sample;
    const elapsedMs = nowMs - before.atMs;
    if (elapsedMs < SAMPLE_MS) return false;
    const { cpuMs, diskBytes } = measure();
    this.#sample = { cpuMs, diskBytes, atMs: nowMs };
    // Once its peer port answers, the member has read its log. From then on, it can use any amount of CPU time on
    // handshakes that its peers reject.
    const usesCpu = cluster === undefined && cpuMs - before.cpuMs >= CPU_SHARE_MIN * elapsedMs;
    return usesCpu || diskBytes - before.diskBytes >= DISK_BYTES_PER_MS_MIN * elapsedMs;
  }
}

/** Adds up the CPU time of these processes, and the bytes that they have read from and written to disk. */
export function measureWork(pids: readonly (number | undefined)[]): ProcessWork {
  let cpuMs = 0;
  let diskBytes = 0;
  for (const pid of pids) {
    const stat = readOrEmpty(`/proc/${pid}/stat`);
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    for (const ticks of fields.slice(CPU_FIELD, CPU_FIELD + 2)) cpuMs += Number(ticks) * CPU_TICK_MS;
    for (const [, bytes] of readOrEmpty(`/proc/${pid}/io`).matchAll(/^(?:read|write)_bytes: (\d+)/gm))
      diskBytes += Number(bytes);
  }
  return { cpuMs, diskBytes };
}

/**
 * Returns the size of the database plus that of the largest other file in its folder, because the metrics do not show a
 * snapshot until it has been received. Only the largest counts, because failed transfers can leave more files behind.
 * @returns undefined if the folder cannot be read.
 */
export function measureSnapshots(member: MemberSettings): number | undefined {
  const folder = getDataPaths(member).snapshots;
  const measure = (name: string): number =>
    statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0;
  try {
    const others = readdirSync(folder).filter((name) => name !== "db");
    return measure("db") + Math.max(0, ...others.map(measure));
  } catch {
    return undefined;
  }
}
