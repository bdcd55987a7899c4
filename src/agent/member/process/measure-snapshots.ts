/** Shows how far a member has got with a snapshot, which its metrics do not tell before the transfer has ended. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { dataPaths } from "#etcd/data-dir/data-paths.ts";
import type { MemberSettings } from "../agent-settings.ts";

/**
 * Adds the database to the largest other file beside it. Failed transfers can leave more files behind.
 * @returns undefined if the folder cannot be read.
 */
export function measureSnapshots(member: MemberSettings): number | undefined {
  const folder = dataPaths(member).snapshots;
  const measure = (name: string): number =>
    statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0;
  try {
    const others = readdirSync(folder).filter((name) => name !== "db");
    return measure("db") + Math.max(0, ...others.map(measure));
  } catch {
    return undefined;
  }
}
