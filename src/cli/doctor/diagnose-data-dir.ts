/** Examines a data directory that the user has named without its member's settings. */

import { assessDisk, assessNamedDirectory } from "./assess/disk.ts";
import { inspectDisk } from "./collect/disk.ts";
import { tryDatabase } from "./dry-run/database.ts";
import type { ReportSection } from "./finding.ts";
import { listProcesses } from "./processes.ts";

/** etcd's default. */
const ELECTION_MS = 1000;

/** `isUsed` says whether the directory holds a member's identity. */
export function diagnoseDataDir(dataDir: string): {
  readonly section: ReportSection;
  readonly isUsed: boolean;
} {
  const directories = { dataDir, walDir: "" };
  const disk = inspectDisk(directories);
  const section = assessDisk(disk, ELECTION_MS);
  const isStopped = disk.kind === "member" && !listProcesses(dataDir).some(({ holdsData }) => holdsData);
  const findings = [
    ...assessNamedDirectory(disk),
    ...(isStopped ? tryDatabase(directories, disk, undefined) : []),
    ...section.findings,
  ];
  return { section: { ...section, findings }, isUsed: disk.identity !== undefined };
}
