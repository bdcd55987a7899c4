/** The settings that all subjects of a run share. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Processes } from "./processes.ts";

export interface Run {
  readonly processes: Processes;
  /** The parent of all data folders and generated configurations, so that they share a file system. */
  readonly folder: string;
  /** Length of one measurement. */
  readonly seconds: number;
  readonly rounds: number;
  /** Selects the rows of the subjects `v3` and `breadth` by their titles. */
  readonly rows: RegExp;
  /** The size of the large inputs of `breadth` and `follow`, where 1 is the full size. */
  readonly scale: number;
  /** Clusters in the DNS zone. */
  readonly clusters: number;
  /** The number of keys in the v3 restart measurement. */
  readonly keys: number;
  /** The size of the data in the Kubernetes-like load. */
  readonly megabytes: number;
  /** The most tokens and waiting members in the growth measurement. */
  readonly tokens: number;
  readonly waiters: number;
  /** The tokens that each new registry of quorate gets before it is measured. */
  readonly prefill: number;
  /** Another checkout of quorate, such as the last release, which is measured beside this one. */
  readonly baseline: string | undefined;
}

/** Creates the folder of one server. */
export function createServerFolder(run: Run, name: string): string {
  const folder = join(run.folder, name);
  mkdirSync(folder, { recursive: true });
  return folder;
}

/** Progress goes to standard error: standard output is the report. */
export function printProgress(text: string): void {
  process.stderr.write(`${text}\n`);
}
