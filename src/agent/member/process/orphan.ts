/** Finds and stops a member that has outlived its agent, which can happen without a cgroup: if `setpriv` is missing, or behind a script. */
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

/** Only logs a failure, because a member must start on a full disk. @param folder The agent's folder. */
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

/** The caller must hold the agent's lock, which proves that the member has no agent. @throws EnvironmentError data_dir_in_use */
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

/** @returns those that could not be stopped. */
export async function stopProcesses(all: readonly ProcessIdentity[]): Promise<readonly ProcessIdentity[]> {
  // A node takes a second signal as the order to exit at once.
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
    // A copy of a data directory names the member that runs in the original.
    return record.folder === identifyFolder(folder) ? [record, ...record.descendants] : [];
  } catch {
    return [];
  }
}

function identifyFolder(folder: string): string {
  const { dev, ino } = statSync(folder, { bigint: true });
  return `${dev}:${ino}`;
}
