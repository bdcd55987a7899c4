/**
 * Keeps a data directory to one agent and one member. A member can outlive its agent if there is no cgroup and
 * `setpriv` is missing, or if a wrapper script has started the member.
 */

import { execFileSync } from "node:child_process";
import { readFileSync, readlinkSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Logger } from "pino";
import * as v from "valibot";
import { lockFile } from "#etcd-core/data-dir/data-dir-lock.ts";
import { getAgentFolder, getAgentLockPath } from "#etcd-core/data-dir/data-paths.ts";
import { EnvironmentError, hasCode } from "#lib/errors.ts";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";

const FILE = "member.pid";
/** An orphan gets this long after SIGTERM, and as long again after SIGKILL. */
const STOP_MS = 10_000;
const POLL_MS = 50;

const IDENTITY = v.object({ pid: v.number(), startedAt: v.string() });
const RECORD = v.object({ ...IDENTITY.entries, descendants: v.array(IDENTITY), folder: v.string() });

/**
 * Records the member's processes in the agent's folder. A failure is only logged, because a member must also start on a
 * full disk.
 */
export function recordMember(folder: string, pid: number, logger: Logger): void {
  try {
    const record = {
      ...identifyProcess(pid),
      descendants: listDescendants(pid),
      folder: identifyFolder(folder),
    };
    writeFileSync(join(folder, FILE), JSON.stringify(record), { mode: 0o600 });
  } catch (error) {
    logger.warn({ error }, "cannot record the member's process ID");
  }
}

/**
 * Stops the recorded member if it is still running. The caller must hold the agent's lock, which proves that the member
 * has no agent.
 * @throws EnvironmentError data_dir_in_use
 */
export async function stopOrphan(folder: string, logger: Logger): Promise<void> {
  const recorded = readRecord(folder).filter(isRunning);
  if (recorded[0] === undefined) return;
  logger.warn({ pid: recorded[0].pid }, "stopping a member that has outlived its agent");
  const all = [...recorded, ...recorded.flatMap(({ pid }) => listDescendants(pid))];
  const [orphan] = await stopProcesses(all);
  if (orphan === undefined) return;
  throw new EnvironmentError(
    "data_dir_in_use",
    `cannot stop process ${orphan.pid}, which an earlier agent started`,
    {
      advice: `run \`sudo kill -9 ${quoteForShell(orphan.pid)}\`, and start again`,
    },
  );
}

/** Stops the processes with SIGTERM and then SIGKILL. Returns those that are still running. */
export async function stopProcesses(all: readonly ProcessIdentity[]): Promise<readonly ProcessIdentity[]> {
  // Signal each process only once, because a node exits immediately on a second signal.
  const distinct = new Map(all.map((each) => [each.pid, each]));
  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    for (const each of distinct.values()) signalProcess(each, signal);
    for (let waitedMs = 0; waitedMs < STOP_MS && all.some(isRunning); waitedMs += POLL_MS)
      await sleep(POLL_MS);
  }
  return all.filter(isRunning);
}

function readRecord(folder: string): readonly ProcessIdentity[] {
  try {
    const record = v.parse(RECORD, parseJsonObject(readFileSync(join(folder, FILE), "utf8")));
    // Ignore the record in a copied data directory, because it names the member that runs in the original.
    return record.folder === identifyFolder(folder) ? [record, ...record.descendants] : [];
  } catch {
    return [];
  }
}

function identifyFolder(folder: string): string {
  const { dev, ino } = statSync(folder, { bigint: true });
  return `${dev}:${ino}`;
}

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

/**
 * Takes the agent's lock, stops any member that an earlier agent has left behind, and then runs `work`.
 * @throws EnvironmentError data_dir_in_use
 */
export async function withAgentLock<T>(dataDir: string, logger: Logger, work: () => Promise<T>): Promise<T> {
  const lock = tryLock(dataDir, logger);
  try {
    if (lock !== undefined) await stopOrphan(getAgentFolder(dataDir), logger);
    return await work();
  } finally {
    lock?.close();
  }
}

function tryLock(dataDir: string, logger: Logger): { close(): void } | undefined {
  const folder = getAgentFolder(dataDir);
  try {
    makeDirectory(folder);
    return lockFile(dataDir, getAgentLockPath(dataDir));
  } catch (cause) {
    if (hasCode(cause, "data_dir_in_use")) {
      throw new EnvironmentError(
        "data_dir_in_use",
        `the data directory ${dataDir} is in use by another \`quorate join\``,
        {
          advice: "stop that process, or choose another directory (--data-dir)",
          cause,
        },
      );
    }
    // A full disk may have no room for the folder. The member must start anyway, and it locks its own files.
    logger.warn({ error: cause }, "cannot lock the data directory against a second agent");
    return undefined;
  }
}
