/**
 * Finds and stops a member that has outlived its agent. Without a cgroup, that can happen if `setpriv` is missing, or
 * if a wrapper script has started the member.
 */
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as v from "valibot";
import { EnvironmentError } from "#lib/errors.ts";
import { parseJsonObject } from "#lib/json-object.ts";
import type { Logger } from "#lib/log/logger.ts";
import {
  identifyProcess,
  isRunning,
  listDescendants,
  type ProcessIdentity,
  signalProcess,
} from "./process-identity.ts";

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
    logger.warn("cannot record the member's process ID", { error });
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
  logger.warn("stopping a member that has outlived its agent", { pid: recorded[0].pid });
  const all = [...recorded, ...recorded.flatMap(({ pid }) => listDescendants(pid))];
  const [orphan] = await stopProcesses(all);
  if (orphan === undefined) return;
  throw new EnvironmentError(
    "data_dir_in_use",
    `cannot stop process ${orphan.pid}, which an earlier agent started`,
    {
      advice: `run \`sudo kill -9 ${orphan.pid}\`, and start again`,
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
