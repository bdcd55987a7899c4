/** Measures a member's progress in receiving a snapshot, which its metrics do not show until the transfer has ended. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { getDataPaths } from "#etcd/data-dir/data-paths.ts";
import type { MemberSettings } from "../agent-settings.ts";

/**
 * Returns the size of the database plus that of the largest other file in its folder. Only the largest counts, because
 * failed transfers can leave more files behind.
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
