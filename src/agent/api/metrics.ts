/** The agent's Prometheus metrics. docs/reference/metrics.md lists them. */
import { Registry } from "@prometheus-io/client";
import { type MetricSample, Metrics } from "#lib/metrics.ts";
import { VERSION } from "#lib/version.ts";
import { isBackupOverdue } from "../rules/backups/backup-status.ts";
import { assessServing, judgeOwnMember, type Readiness } from "../rules/health/readiness.ts";
import { hasLeader, isKeepingUp, type MachineStatus, UNKNOWN_FREE_BYTES } from "../rules/machine-status.ts";
import { findShortage } from "../rules/recovery/recovery-source.ts";

export const METRICS_CONTENT_TYPE = Registry.PROMETHEUS_CONTENT_TYPE;

/** These alarms have a time series even while they are not raised. */
const ALARM_TYPES = ["NOSPACE", "CORRUPT"];

/**
 * Returns the text of `/metrics`.
 * @param machine Undefined while the agent starts.
 * @param stop The result of `/safe-to-stop`.
 */
export function formatMetrics(machine: MachineStatus | undefined, stop: Readiness): Promise<string> {
  const registry = new Registry();
  const metrics = new Metrics(registry, "quorate_agent_");
  const gauges = new Gauges(metrics);
  const isServing = machine !== undefined && assessServing(machine).isReady;
  gauges.addLabelled("build_info", "The version of quorate that the agent runs.", "version", [[VERSION, 1]]);
  gauges.addLabelled("activity", "What the agent is doing.", "activity", [
    [machine?.activity.type ?? "starting", 1],
  ]);
  gauges.add("ready", "1 if /readyz says that this machine serves clients.", isServing);
  gauges.add("safe_to_stop", "1 if /safe-to-stop says that one more machine may stop.", stop.isReady);
  metrics.computedCounter(
    "member_crashes_total",
    "Unexpected exits of a member that had served.",
    () => machine?.crashes?.count ?? 0,
  );
  if (machine !== undefined) {
    addCluster(gauges, machine);
    addMachine(gauges, machine);
    addBackups(gauges, machine);
  }
  return registry.metrics();
}

function addCluster(gauges: Gauges, machine: MachineStatus): void {
  const { member, data, failure, size, alarms } = machine;
  // A member that does not keep up may have an outdated member list.
  const members = isKeepingUp(machine) ? member?.cluster?.members : undefined;
  const isLearner = members?.some((each) => each.id === data?.memberId && each.isLearner);
  // A leader whose disk hangs would otherwise be a second leader.
  const claim = hasLeader(member) && !isKeepingUp(machine) ? "unknown" : member?.role;
  const role = isLearner ? "learner" : (claim ?? "none");
  const hasMember = member !== undefined || failure !== undefined;
  const voters = members?.filter((each) => !each.isLearner);
  const raised =
    alarms &&
    ALARM_TYPES.map((type): MetricSample => [type, Number(alarms.some((each) => each.type === type))]);
  gauges.addLabelled("member_role", "The role of this machine's member.", "role", [[role, 1]]);
  gauges.addLabelled(
    "member_condition",
    "The condition of this machine's member, as far as this machine can tell.",
    "condition",
    hasMember ? [[judgeOwnMember(machine), 1]] : [],
  );
  gauges.add("voters", "Voting members of the cluster, whether or not they run.", voters?.length);
  gauges.add("wanted_voters", "The number of voting members that the token asks for.", size);
  gauges.addLabelled("alarm", "1 if the cluster has raised this alarm.", "type", raised ?? []);
}

function addMachine(gauges: Gauges, machine: MachineStatus): void {
  const { member, faults, freeBytes, freeWalBytes } = machine;
  const kinds = faults.map(({ kind }): MetricSample => [kind, 1]);
  const disks: MetricSample[] = [["data", freeBytes]];
  if (freeWalBytes !== undefined) disks.push(["wal", freeWalBytes]);
  const isShort = findShortage(machine, member?.dbBytes ?? 0) !== undefined;
  gauges.addLabelled(
    "fault",
    "Work of the agent that keeps failing. `quorate status` has the reason.",
    "kind",
    kinds,
  );
  gauges.add("db_size_bytes", "The size of the member's database file.", member?.dbBytes);
  gauges.add(
    "db_size_in_use_bytes",
    "About the size that a defragmentation would leave.",
    member?.dbInUseBytes,
  );
  gauges.add("db_quota_bytes", "The database size at which the cluster rejects writes.", member?.quotaBytes);
  gauges.add("defragmenting", "1 while the member is being defragmented.", machine.isDefragmenting ?? false);
  gauges.addLabelled(
    "disk_free_bytes",
    "Free space for the data directory, and for a separate --wal-dir.",
    "of",
    disks.filter(([, bytes]) => bytes !== UNKNOWN_FREE_BYTES),
  );
  gauges.add("disk_low", "1 if a recovery on this machine would run out of disk space.", isShort);
  gauges.add(
    "certificate_expiry_timestamp_seconds",
    "When the first of the member's certificates expires.",
    toSeconds(member?.certificate?.until),
  );
}

function addBackups(gauges: Gauges, machine: MachineStatus): void {
  const { backup, pieces, time } = machine;
  // Clamp the age to 0, because the backup may come from another machine whose clock is ahead.
  const ageMs = backup?.lastAt === undefined ? undefined : Math.max(0, time - backup.lastAt);
  const isConfigured = machine.takesBackups || machine.declinesBackups === true;
  gauges.add(
    "backup_configured",
    "1 if the machine has --backup-to, even with the value none.",
    isConfigured,
  );
  gauges.add(
    "backup_last_success_timestamp_seconds",
    "When the cluster's newest backup in this machine's destination was taken.",
    toSeconds(backup?.lastAt),
  );
  gauges.add("backup_age_seconds", "The age of that backup, by this machine's clock.", toSeconds(ageMs));
  gauges.add(
    "backup_lag_seconds",
    "The destination has every write that is older than this.",
    toSeconds(pieces?.lagMs),
  );
  gauges.add(
    "backup_piece_interval_seconds",
    "The value of --backup-piece-interval.",
    toSeconds(pieces?.intervalMs),
  );
  gauges.add("backup_interval_seconds", "The value of --backup-interval.", toSeconds(backup?.intervalMs));
  gauges.add(
    "backup_overdue",
    "1 if a backup is overdue, even if it is the first.",
    isBackupOverdue(machine),
  );
}

/** Registers gauges, but leaves out those whose value is unknown, because a zero could trigger or hide an alert. */
class Gauges {
  readonly #metrics: Metrics;

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
  }

  add(name: string, help: string, value: number | boolean | undefined): void {
    if (value !== undefined) this.#metrics.computedGauge(name, help, () => Number(value));
  }

  addLabelled(name: string, help: string, label: string, samples: readonly MetricSample[]): void {
    this.#metrics.computedGauge(name, help, () => samples, [label]);
  }
}

function toSeconds(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : ms / 1000;
}
