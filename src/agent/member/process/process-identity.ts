/** Tells a process from a later one that has been given the same ID. */
import { execFileSync } from "node:child_process";
import { readFileSync, readlinkSync } from "node:fs";

export interface ProcessIdentity {
  readonly pid: number;
  /** An opaque value, only useful for comparing. */
  readonly startedAt: string;
}

/** The position of `starttime` among the fields after `state`. Source: proc_pid_stat(5). */
const START_TIME_FIELD = 18;

/** Returns a process's identity, or undefined if it has ended or the system does not say when it started. */
export function identifyProcess(pid: number): ProcessIdentity | undefined {
  try {
    const startedAt = process.platform === "linux" ? readProc(pid) : readPs(pid);
    return startedAt === undefined ? undefined : { pid, startedAt };
  } catch {
    return undefined;
  }
}

export function isRunning({ pid, startedAt }: ProcessIdentity): boolean {
  return identifyProcess(pid)?.startedAt === startedAt;
}

/** Sends a signal, unless the process has ended or belongs to another user. */
export function signalProcess(identity: ProcessIdentity, signal: NodeJS.Signals): void {
  try {
    if (isRunning(identity)) process.kill(identity.pid, signal);
  } catch {
    // The caller finds out whether the process still runs.
  }
}

/**
 * Lists a process's descendants, such as those that a wrapper script has started without `exec`. It only finds them on
 * Linux.
 */
export function listDescendants(pid: number): readonly ProcessIdentity[] {
  try {
    const ids = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
    const children = ids.flatMap((id) => identifyProcess(Number(id)) ?? []);
    return [...children, ...children.flatMap((child) => listDescendants(child.pid))];
  } catch {
    return [];
  }
}

function readProc(pid: number): string | undefined {
  // The /proc of another PID namespace lists other processes under the same numbers.
  if (readlinkSync("/proc/self") !== String(process.pid)) return undefined;
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  const [state, ...fields] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const boot = readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  return state === "Z" ? undefined : `${boot} ${fields[START_TIME_FIELD]}`;
}

function readPs(pid: number): string {
  return execFileSync("/bin/ps", ["-o", "lstart=", "-p", String(pid)], {
    encoding: "utf8",
    env: { TZ: "UTC" },
  });
}
