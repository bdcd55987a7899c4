/** Checks whether a data directory is usable and its disk is fast enough. */
import { formatId } from "../../wire/proto/member-id.ts";
import type { DiskFacts } from "./ask-disk.ts";
import { error, type Finding, type ReportSection, warning } from "./finding.ts";

/** The quantile of fsync times that is judged. Slower ones are attributed to other load on the machine. */
const SYNC_QUANTILE = 0.9;
/** The same ratio as for round trips, because a leader that waits for its disk sends its heartbeats late. */
const SYNCS_PER_ELECTION = 10;
const STEP_MS = 100;

/** @param electionMs `--election-timeout` */
export function judgeDisk(facts: DiskFacts, electionMs: number): ReportSection {
  const { dataDir, kind, syncMs } = facts;
  const typicalMs = syncMs[Math.floor((syncMs.length - 1) * SYNC_QUANTILE)];
  const findings = [...judgeDirectory(facts)];
  const neededMs =
    typicalMs === undefined ? 0 : Math.ceil((typicalMs * SYNCS_PER_ELECTION) / STEP_MS) * STEP_MS;
  if (typicalMs !== undefined && neededMs > electionMs) {
    findings.push(
      error(
        "disk_slow",
        `the disk takes ${typicalMs.toFixed(0)} ms to make a write durable: too long for an --election-timeout of ${electionMs} ms`,
        `put the data directory on a faster disk that it has for itself, or set --election-timeout to ${neededMs} and --heartbeat-interval to ${neededMs / SYNCS_PER_ELECTION} on all members`,
      ),
    );
  }
  const speed =
    typicalMs === undefined
      ? ""
      : `; a write is durable in ${typicalMs.toFixed(1)} ms, which supports an election timeout of ${neededMs} ms and more`;
  return { name: "disk", seen: `${dataDir} (${KIND_LABELS[kind]})${speed}`, findings };
}

function* judgeDirectory(facts: DiskFacts): Generator<Finding> {
  const { dataDir, kind, mode, problem, damage } = facts;
  if (problem !== undefined) yield judgeProblem(dataDir, problem);
  if (damage !== undefined) {
    const id = facts.identity === undefined ? "ID" : formatId(facts.identity.nodeId);
    yield error(
      "log_damaged",
      `a member does not start on ${dataDir}: ${damage}`,
      `where the others run, replace it: \`etcdctl member remove ${id}\`, move ${dataDir} away, \`etcdctl member add\` it, and start it with what that prints; a cluster of one comes back from a backup`,
    );
  }
  if (kind === "both") {
    yield error(
      "data_dir_both",
      `${dataDir} has been a member's and a proxy's, and neither starts on it`,
      `move ${dataDir}/proxy away if it should be a member, or ${dataDir}/member if a proxy`,
    );
  }
  if (mode !== undefined && (mode & 0o077) !== 0) {
    yield warning(
      "data_dir_open",
      `others on this machine may look into ${dataDir} (mode ${mode.toString(8)}), where all keys and passwords' hashes are`,
      `chmod 700 ${dataDir}`,
    );
  }
}

/** A directory that the user names is expected to be a data directory. */
export function* judgeNamedDirectory({ dataDir, kind }: DiskFacts): Generator<Finding> {
  if (kind !== "other") return;
  yield error(
    "not_a_data_dir",
    `${dataDir} is not a data directory`,
    `name a configuration file, or the directory that contains \`member\`: \`find ${dataDir} -name member\``,
  );
}

function judgeProblem(dataDir: string, { code, message }: NonNullable<DiskFacts["problem"]>): Finding {
  if (code === "ENOSPC" || code === "EDQUOT") {
    return error(
      "disk_full",
      `the disk of ${dataDir} is full, so a member there stops: ${message}`,
      `free some space (\`df -h ${dataDir}\` shows the disk), then start the member again: nothing that it has acknowledged is lost`,
    );
  }
  return error(
    "data_dir_unusable",
    `${dataDir} cannot be used by whoever runs this: ${message}`,
    code === "ENOTDIR"
      ? "set --data-dir to a directory"
      : code === "EROFS"
        ? "mount the disk for writing; where Linux did that to it after an error, `dmesg` says which"
        : `ask as the user that the member runs as, like \`sudo -u etcd quorate doctor …\`; where that user may not, \`chown -R USER ${dataDir}\``,
  );
}

const KIND_LABELS: Readonly<Record<DiskFacts["kind"], string>> = {
  absent: "not there yet",
  empty: "empty",
  other: "no data of a member",
  member: "a member's",
  proxy: "a proxy's",
  both: "a member's and a proxy's",
};
