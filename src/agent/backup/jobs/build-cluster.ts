/** The job that stages a new cluster's data, from a member's data or from a backup. */

import type { BuildOptions } from "#agent/disk.ts";
import type { DataLocation } from "#agent/member/data/data-location.ts";
import { replayLog } from "#agent/member/data/replay-log.ts";
import { stageCluster } from "./stage-cluster.ts";

export interface BuildInput extends Omit<BuildOptions, "source"> {
  /** A stopped member's data, or the path of a fetched backup. */
  readonly source: DataLocation | string;
  readonly target: DataLocation;
  readonly workFolder: string;
}

/**
 * Stages the data. It replays the log before it raises the revision, because transactions in the log compare revisions.
 * @returns the IDs of the members that had left.
 */
export function buildCluster(input: BuildInput): Promise<readonly string[]> {
  const { source, target, workFolder } = input;
  const stage = (path: string): Promise<readonly string[]> => stageCluster(path, target, input);
  return typeof source === "string" ? stage(source) : replayLog(source, workFolder, stage);
}
