/** Checks whether a data directory is usable and its disk is fast enough. */

import { formatId } from "#etcd-api/proto/member-id.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import type { DiskFacts } from "../collect/disk.ts";
import { error, type Finding, type ReportSection, warning } from "../finding.ts";

/** The quantile of fsync times that is assessed. Slower syncs are attributed to other load on the machine. */
const SYNC_QUANTILE = 0.9;
/**
 * The election timeout should be at least this many fsync times. The ratio is the same as for round trips, because a
 * leader that waits for its disk sends its heartbeats late.
 */
const SYNCS_PER_ELECTION = 10;
const STEP_MS = 100;

/** Assesses a data directory and its disk. @param electionMs The value of `--election-timeout`. */
export function assessDisk(facts: DiskFacts, electionMs: number): ReportSection {
  const { dataDir, kind, syncMs } = facts;
  const typicalMs = syncMs[Math.floor((syncMs.length - 1) * SYNC_QUANTILE)];
  const findings = [...assessDirectory(facts)];
  const neededMs =
    typicalMs === undefined ? 0 : Math.ceil((typicalMs * SYNCS_PER_ELECTION) / STEP_MS) * STEP_MS;
  if (typicalMs !== undefined && neededMs > electionMs) {
    findings.push(
      error(
        "disk_slow",
        `fsync takes ${typicalMs.toFixed(0)} ms, which is too long for an --election-timeout of ${electionMs} ms`,
        `move the data directory to a faster, dedicated disk, or set --election-timeout=${quoteForShell(neededMs)} and --heartbeat-interval=${quoteForShell(neededMs / SYNCS_PER_ELECTION)} on all members`,
      ),
    );
  }
  const speed =
    typicalMs === undefined
      ? ""
      : `; fsync takes ${typicalMs.toFixed(1)} ms, so the election timeout should be at least ${neededMs} ms`;
  const label = facts.problem === undefined ? KIND_LABELS[kind] : "not examined";
  return { name: "disk", seen: `${dataDir} (${label})${speed}`, findings };
}

function* assessDirectory(facts: DiskFacts): Generator<Finding> {
  const { dataDir, kind, mode, problem, damage } = facts;
  if (problem !== undefined) yield assessProblem(dataDir, problem);
  if (damage !== undefined) {
    const id = facts.identity === undefined ? "ID" : formatId(facts.identity.nodeId);
    yield error(
      "log_damaged",
      `the member cannot start from ${dataDir}: ${damage}`,
      `with a join URL, start with --rejoin; otherwise run \`etcdctl member remove ${quoteForShell(id)}\`, move ${dataDir} aside and rejoin with \`etcdctl member add\`; without a quorum, restore a backup`,
    );
  }
  if (kind === "both") {
    yield error(
      "data_dir_both",
      `${dataDir} contains both member and proxy data, so neither can start`,
      `to run a member, move ${dataDir}/proxy aside; to run a proxy, move ${dataDir}/member aside`,
    );
  }
  if (mode !== undefined && (mode & 0o077) !== 0) {
    yield warning(
      "data_dir_open",
      `other users have access to ${dataDir} (mode ${mode.toString(8)}), which holds all keys and password hashes`,
      `run \`chmod 700 ${quoteForShell(dataDir)}\``,
    );
  }
}

/** Reports a directory that the user passed to doctor, but that is not a data directory. */
export function* assessNamedDirectory({ dataDir, kind }: DiskFacts): Generator<Finding> {
  if (kind !== "other") return;
  yield error(
    "not_a_data_dir",
    `${dataDir} is not a data directory`,
    `pass a configuration file, or the directory that contains \`member\` (try \`find ${quoteForShell(dataDir)} -name member\`)`,
  );
}

function assessProblem(dataDir: string, { code, message }: NonNullable<DiskFacts["problem"]>): Finding {
  if (code === "ENOSPC" || code === "EDQUOT") {
    return error(
      "disk_full",
      `the disk that holds ${dataDir} is full: ${message}`,
      `free some space (see \`df -h ${quoteForShell(dataDir)}\`) and restart the member; no acknowledged writes are lost`,
    );
  }
  return error("data_dir_unusable", `cannot use ${dataDir}: ${message}`, adviseOnError(dataDir, code));
}

function adviseOnError(dataDir: string, code: string): string {
  if (code === "ENOTDIR") return "set --data-dir to a directory";
  if (code === "EROFS") return "check `dmesg` for disk errors, then remount the file system read-write";
  return `run doctor as the member's user (\`sudo -u etcd quorate doctor …\`); if that also fails, run \`chown -R USER ${quoteForShell(dataDir)}\``;
}

const KIND_LABELS: Readonly<Record<DiskFacts["kind"], string>> = {
  absent: "does not exist yet",
  empty: "empty",
  waiting: "no member data yet",
  other: "no member data",
  member: "member data",
  proxy: "proxy data",
  both: "member and proxy data",
};
