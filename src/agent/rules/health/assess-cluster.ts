/** Has a cluster judged by its agents' answers. `quorate status` prints the result, and doctor adds to it. Pure. */

import { CHECK_LEARNER, hasFullDisk, type JudgedMember } from "#discovery-api/health/check-availability.ts";
import {
  type Cause,
  createFinding,
  type Finding,
  findCauses,
  type HealthCode,
  RESTART_MACHINE,
} from "#discovery-api/health/finding.ts";
import { type ClusterState, judgeCluster } from "#discovery-api/health/judge-cluster.ts";
import { findWeakness } from "#discovery-api/signed/check-protection.ts";
import { compareNames } from "#discovery-api/signed/members.ts";
import { SIDES } from "#discovery-api/signed/protection.ts";
import { toProblem } from "#lib/errors.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { isLagging } from "../backups/pieces.ts";
import { areBackupsForgotten, toMemberBackups } from "../backups/summarize-backups.ts";
import { listAgentAddresses } from "../contact.ts";
import { adviseUpgrade, findReleaseForUsers } from "../etcd-releases.ts";
import { isReplaced } from "../lineage.ts";
import { isServing, type MachineFault, type StartWarning } from "../machine-status.ts";
import { type AnsweringMachine, listData, type MachineSurvey } from "../machine-survey.ts";
import { nameSource } from "../recovery/choose-source.ts";
import { listOpenAttempts, uniqueBy } from "../recovery/known-clusters.ts";
import { findShortage } from "../recovery/recovery-source.ts";
import { assessRotation, type Rotation } from "./assess-rotation.ts";
import { type ClusterStatus, findMembership, type TokenHints, toClusterStatus } from "./cluster-status.ts";
import { compareSettings, getEtcdVersion } from "./compare-settings.ts";
import {
  adviseRejoin,
  CERTIFICATE_ADVICE,
  checkDamage,
  OTHER_SECRET_ADVICE,
  SEE_LOG,
  toClusterFacts,
  toMachineFacts,
} from "./member-facts.ts";

/** Its texts quote other machines, so escape them before they reach a terminal. */
export interface ClusterVerdict {
  /** `unreachable` if no machine has answered, so that nothing is known. */
  readonly state: ClusterState | "unreachable";
  /** Undefined until the cluster has formed. */
  readonly clusterId: string | undefined;
  /** The wanted number of voters. */
  readonly size: number | undefined;
  /** When the newest known backup was taken, in milliseconds since 1970. */
  readonly lastBackup: number | undefined;
  /** The age of the newest state that continuous backup has stored. Undefined if it is off, or if no agent knows yet. */
  readonly backupLagMs?: number | undefined;
  readonly hasContinuousBackup: boolean;
  /** One for each machine that has answered and for each member that has not, sorted by name. */
  readonly rows: readonly StatusRow[];
  readonly findings: readonly Finding[];
  /** Set while the secret is being replaced. */
  readonly rotation?: Rotation | undefined;
  /** A sentence that says which version of etcd is safe next. */
  readonly upgrade?: string | undefined;
}

export interface StatusRow {
  readonly name: string;
  /** The agent's address. */
  readonly address: string | undefined;
  readonly memberId: string | undefined;
  /** Only a healthy member's claim to lead or follow counts, so any other is a `voter`. `none` is not a member. */
  readonly role: "leader" | "follower" | "voter" | "learner" | "none";
  /** For a machine that is not a member, or that a recovery has frozen, it says what the machine does instead. */
  readonly health: JudgedMember["health"] | "waiting" | "frozen" | "split" | "damaged" | "removed" | "left";
  /** The member's version. */
  readonly version?: string | undefined;
  readonly agentVersion?: string | undefined;
  readonly dbBytes?: number | undefined;
  /** The number of log entries by which it is behind the leader. */
  readonly lag?: number | undefined;
  /** The last error of a failed member. */
  readonly error?: string | undefined;
  readonly waitingFor?: string | undefined;
  /** How long a spare still waits before it replaces a member. */
  readonly replacesInMs?: number | undefined;
}

/** @param hints Empty if the discovery service was not asked. */
export function assessCluster(survey: MachineSurvey, hints: TokenHints): ClusterVerdict {
  const view = toClusterStatus(survey, hints);
  const { rotation, findings: mistakes } = assessRotation(view, hints.secrets ?? []);
  const own = [
    // These come first, because a missing secret explains most other findings.
    ...mistakes,
    ...checkClusterStatus(view, hints),
    ...findCauses(survey.machines, (machine) => checkMachineStatus(machine, view)),
    ...checkBackups(view, hints),
    ...compareSettings(survey.machines),
    ...checkUsers(survey.machines),
  ];
  const { state, members, findings } = judgeCluster({ ...toClusterFacts(view, hints), findings: own });
  const rows = [
    ...view.machines.map((machine) => toMachineRow(machine, view, members)),
    ...listSilentRows(view, members),
  ];
  const backups = [hints.report?.lastBackup ?? 0, ...view.machines.map(({ backup }) => backup?.lastAt ?? 0)];
  const lags = view.machines.flatMap(({ pieces }) => pieces?.lagMs ?? []);
  const hasAnswers = survey.machines.length > 0;
  return {
    state: hasAnswers ? state : "unreachable",
    clusterId: view.clusterId,
    size: view.size,
    lastBackup: Math.max(...backups) || undefined,
    backupLagMs: lags.length === 0 ? undefined : Math.min(...lags),
    hasContinuousBackup: view.machines.some(({ pieces }) => pieces !== undefined),
    rows: rows.toSorted((a, b) => compareNames(a.name, b.name)),
    findings: hasAnswers ? findings : own,
    rotation,
    upgrade: adviseUpgrade(survey.machines),
  };
}

function toMachineRow(
  machine: AnsweringMachine,
  view: ClusterStatus,
  members: readonly JudgedMember[],
): StatusRow {
  const { name, member, activity, data } = machine;
  const { failure, replacesInMs } = toMachineFacts(machine);
  const judged = members.find(({ id }) => id === findMembership(machine, view)?.id);
  const waitingFor = activity.type === "failed" ? undefined : activity.reason;
  const newest = view.serving?.member?.appliedIndex;
  const applied = judged && member?.appliedIndex;
  return {
    name,
    address:
      (machine.agentPort === undefined ? undefined : listAgentAddresses(machine)[0]) ?? machine.address,
    memberId: data?.memberId,
    role: judged === undefined ? "none" : getRole(judged),
    health: activity.type === "frozen" ? "frozen" : (judged?.health ?? describeOutsider(machine)),
    version: member?.version,
    agentVersion: machine.version,
    dbBytes: member?.dbBytes,
    // The machines answer at different moments, so a follower can seem to be ahead.
    lag: newest === undefined || applied === undefined ? undefined : Math.max(0, newest - applied),
    error: failure?.problem,
    waitingFor: machine.isDefragmenting ? "the database is being defragmented" : waitingFor,
    replacesInMs,
  };
}

function listSilentRows({ silent }: ClusterStatus, members: readonly JudgedMember[]): readonly StatusRow[] {
  return silent.map((member) => ({
    name: member.label,
    address: listAgentAddresses(member)[0],
    memberId: member.id,
    role: member.isLearner ? "learner" : "voter",
    health: members.find(({ id }) => id === member.id)?.health ?? "unreachable",
  }));
}

export function getRole({ isLearner, health, claim }: JudgedMember): StatusRow["role"] {
  if (isLearner) return "learner";
  if (health !== "healthy") return "voter";
  return claim === "leader" ? "leader" : "follower";
}

/** Returns the word for a machine that is not a member. */
function describeOutsider(machine: AnsweringMachine): StatusRow["health"] {
  const { activity, data, member } = machine;
  if (data !== undefined && data.state !== "intact") return data.state;
  if (toMachineFacts(machine).failure !== undefined) return "failed";
  if (member === undefined) return activity.type === "waiting" ? "waiting" : "starting";
  if (data === undefined) return "starting";
  return isServing(member) ? "split" : "no-quorum";
}

/** The findings about the cluster as a whole that need the agents' own facts. */
function checkClusterStatus(view: ClusterStatus, hints: TokenHints): readonly Finding[] {
  const found = [
    // Report only the first of these findings, because each one explains those after it.
    checkAnswers(view, hints) ?? checkAttempts(view) ?? checkSplit(view),
    ...findWeakMembers(view),
    checkService(hints),
  ];
  return found.filter((finding) => finding !== undefined);
}

function checkAnswers({ machines, failures }: ClusterStatus, { error }: TokenHints): Finding | undefined {
  if (machines.length > 0) return undefined;
  if (failures.size === 0 && error !== undefined)
    return createFinding(
      "no_answer",
      "no machine of this cluster is known, because its token cannot be read",
      "check the join URL and the discovery service, or give a member's address to --machine",
    );
  const answers = [...failures].map(([address, { text }]) => `${address}: ${text}`).toSorted();
  const problem =
    answers.length === 0
      ? "no machine of this cluster is known"
      : `no agent has answered (${answers.join("; ")})`;
  if (failures.values().some(({ type }) => type === "certificate"))
    return createFinding("no_answer", problem, CERTIFICATE_ADVICE);
  if (failures.values().some(({ isOtherToken }) => isOtherToken))
    return createFinding("no_answer", problem, OTHER_SECRET_ADVICE);
  return createFinding(
    "no_answer",
    problem,
    "start `quorate join` on the machines; if it runs, give their current addresses to --machine, or run this command on one of them",
  );
}

function checkAttempts({ machines }: ClusterStatus): Finding | undefined {
  const attempts = listOpenAttempts(machines);
  for (const { name, driving } of machines) {
    if (driving === undefined) continue;
    const command = attempts.find(({ id }) => id === driving.id)?.command ?? "recover";
    const problem = `${name} is carrying out \`quorate ${command}\`, and is at the step "${driving.step}"`;
    return createFinding("recovering", problem, "wait for it to finish");
  }
  const [attempt] = attempts;
  if (attempt === undefined) return undefined;
  const { chosen, command, clusterId } = attempt;
  const frozen = machines
    .filter((each) => each.attempts.length > 0)
    .map(({ name }) => name)
    .join(", ");
  if (machines.some(({ lineage }) => lineage?.clusterId === clusterId))
    return createFinding(
      "recovering",
      `${chosen.name} has built the new cluster, but the news has not reached ${frozen}`,
      "wait a few seconds; if this lasts, check that the machines reach each other's agent ports",
    );
  return createFinding(
    "frozen",
    `\`quorate ${command}\` has stopped ${frozen}, and ${chosen.name} has neither finished it nor given it up`,
    `start \`quorate join\` on ${chosen.name}; if that machine is gone or has a new address, run \`quorate ${command}\` again`,
  );
}

function checkSplit({ machines, clusterId }: ClusterStatus): Finding | undefined {
  const serving = machines.filter(({ member, data }) => isServing(member) && data !== undefined);
  if (serving.every(({ data }) => data?.clusterId === clusterId)) return undefined;
  const own = machines.filter(({ data }) => data?.state === "intact" && data.clusterId === clusterId);
  const sides = uniqueBy([...own, ...serving], ({ data }) => String(data?.clusterId));
  const places = sides.map(({ name, data }) => `${name} is in cluster ${data?.clusterId}`);
  const commands = sides.map(
    (machine) =>
      `\`quorate recover --from ${quoteForShell(nameSource({ machine, data: machine.data }, machines))}\``,
  );
  return createFinding(
    "split",
    `the cluster has split: ${places.join(", and ")}`,
    `stop the applications, and choose the side whose data to keep with ${commands.join(" or ")}`,
  );
}

/**
 * Finds the members that have less protection than the others. A member with intact data starts with any settings, so
 * only this finding reveals that it has weakened the cluster's security.
 */
function findWeakMembers(view: ClusterStatus): readonly Finding[] {
  const members = view.machines.filter((machine) => findMembership(machine, view) !== undefined);
  return members.flatMap(({ name, protection }) =>
    SIDES.flatMap((side) => {
      const weakness = protection && findWeakness(name, protection, members, side);
      if (weakness === undefined) return [];
      const code = protection?.allowsLess ? "less_protection_allowed" : "less_protection";
      const advice = `on ${name}, ${weakness.advice}; then run \`${RESTART_MACHINE}\``;
      return createFinding(code, weakness.problem, advice, [name]);
    }),
  );
}

function checkService({ error }: TokenHints): Finding | undefined {
  if (error === undefined) return undefined;
  const {
    problem,
    advice = "check the service; the members run without it, but new machines need it to join",
  } = toProblem(error);
  return createFinding("service_down", `cannot read the token at the discovery service: ${problem}`, advice);
}

const FAULTS: Readonly<Record<MachineFault["kind"], { readonly code: HealthCode; readonly text: string }>> = {
  report: { code: "cannot_report", text: "cannot report to the discovery service" },
  healing: { code: "cannot_heal", text: "has settings with which a new machine could not replace a member" },
  backup: { code: "backup_failed", text: "cannot back up the cluster" },
  space: { code: "cannot_make_room", text: "cannot make room in the database" },
  port: { code: "port_closed", text: "cannot open the agent's port" },
};
/** An agent needs its member for this work, so these faults are only an effect if the member does not serve. */
const NEEDS_MEMBER: readonly MachineFault["kind"][] = ["report", "backup", "space"];

/** The findings about a machine that need its agent's own facts: former members, lost writes, faults and disks. */
function checkMachineStatus(machine: AnsweringMachine, view: ClusterStatus): readonly (Cause | undefined)[] {
  const isMember = findMembership(machine, view) !== undefined;
  const isSick = (isMember || machine.member !== undefined) && !isServing(machine.member);
  return [
    isMember ? undefined : (checkDamage(machine, view) ?? checkFormerMember(machine, view)),
    ...checkLostWrites(machine, view),
    ...(machine.warnings ?? []).map(explainWarning),
    ...machine.faults.filter(({ kind }) => !isSick || !NEEDS_MEMBER.includes(kind)).map(explainFault),
    isSick && hasFullDisk(toMachineFacts(machine)) ? undefined : checkDisk(machine),
  ];
}

function explainFault({ kind, problem, advice }: MachineFault): Cause {
  const { code, text } = FAULTS[kind];
  return {
    code,
    predicate: `${text}: ${problem}`,
    advice: advice ?? (kind === "backup" ? REPAIR_BACKUPS : SEE_LOG),
  };
}

function explainWarning({ problem, advice = SEE_LOG, ignoresRevoked }: StartWarning): Cause {
  return ignoresRevoked
    ? { code: "revoked_ignored", predicate: `does not reject revoked certificates: ${problem}`, advice }
    : { code: "unsafe_start", predicate: `has started in spite of a problem: ${problem}`, advice };
}

/** Warns if users are enabled on an etcd in which they can escape their permissions. */
function checkUsers(machines: readonly AnsweringMachine[]): readonly Finding[] {
  if (!machines.some(({ member }) => member?.hasUsers)) return [];
  return findCauses(machines, (machine) => {
    const version = getEtcdVersion(machine);
    const fixed = version && findReleaseForUsers(version);
    if (!fixed) return undefined;
    return {
      code: "users_unconfined",
      predicate: `has etcd ${version}, in which a client can read and delete keys that its user may not`,
      advice: `install etcd ${fixed} or later, and run \`quorate restart\`; until then, revoke a leaked certificate instead of deleting its user (see \`quorate docs reference/security what-users-and-roles-do-not-protect\`)`,
    };
  });
}

/** Explains why a machine with data is not a member. */
function checkFormerMember(machine: AnsweringMachine, view: ClusterStatus): Cause | undefined {
  const { data, lineage, member, activity } = machine;
  if (data === undefined) return undefined;
  if (data.state === "left")
    return { code: "member_left", predicate: "has left the cluster", advice: "stop `quorate join` there" };
  // After a recovery, the machine joins the new cluster by itself.
  if (isReplaced(lineage, data.clusterId) || activity.type === "frozen" || isServing(member))
    return undefined;
  if (data.clusterId !== view.clusterId)
    return {
      code: "other_cluster",
      predicate: `has the data of another cluster, ${data.clusterId}`,
      advice: `check the join URL and the data directory; if both are right, ${adviseRejoin(machine, view)}`,
    };
  if (machine.isUnpromoted)
    return {
      code: "member_removed",
      predicate: "has been removed as a learner, before getting a vote",
      advice: `the machine tries again by itself; ${CHECK_LEARNER}`,
    };
  return {
    code: "member_removed",
    predicate: "has been removed from the cluster",
    advice: adviseRejoin(machine, view),
  };
}

function checkLostWrites(machine: AnsweringMachine, { machines }: ClusterStatus): readonly Cause[] {
  const lost = listData(machine).filter(({ hasLostWrites }) => hasLostWrites);
  return lost.map((data) => {
    const command = `\`quorate recover --from ${quoteForShell(nameSource({ machine, data }, machines))}\``;
    const otherwise =
      data.folder === undefined
        ? "the machine moves it aside when it joins"
        : "delete that folder to end this warning";
    return {
      code: "lost_writes",
      predicate: `has writes that the recovered cluster lacks, in ${data.path}`,
      advice: `${command} returns to that data, and gives up the writes since the recovery; otherwise, ${otherwise}`,
    };
  });
}

function checkDisk(machine: AnsweringMachine): Cause | undefined {
  const shortage = findShortage(machine, machine.member?.dbBytes ?? 0);
  if (shortage === undefined) return undefined;
  const { folder, freeBytes, requiredBytes } = shortage;
  return {
    code: "disk_low",
    predicate: `has ${formatHumanBytes(freeBytes)} of free space, and a recovery would need at least ${formatHumanBytes(requiredBytes)}`,
    advice: `free some space on the disk of the ${folder}, or enlarge the disk`,
  };
}

export const REPAIR_BACKUPS =
  "repair that, and run `quorate backup now`; if you change the destination or its variables, run `quorate restart` first";
const SWITCH_ON =
  "set --backup-to to its destination, or use `--backup-to none` if you want no backups; then run `quorate restart`";

/**
 * Checks each member's backups from its own status. The report is only needed to notice that the backups have stopped
 * after all machines were replaced, so a hostile service can hide nothing else.
 */
function checkBackups(view: ClusterStatus, { report }: TokenHints): readonly Finding[] {
  // The finding about the quorum already explains why there are no backups.
  if (view.serving === undefined) return [];
  const members = view.machines.filter((machine) => findMembership(machine, view) !== undefined);
  const answers = [...members.map(toMemberBackups), ...view.silent.map(() => undefined)];
  if (areBackupsForgotten(answers, report?.lastBackup)) {
    const problem = `no member has taken a backup since ${formatTime(report?.lastBackup ?? 0)}, because none has --backup-to`;
    return [createFinding("backups_off", problem, SWITCH_ON)];
  }
  return findCauses(
    members.filter(({ member }) => isServing(member)),
    checkMember,
  );
}

function checkMember(machine: AnsweringMachine): Cause | undefined {
  const { condition, lastAt } = toMemberBackups(machine);
  if (condition === "dropped")
    return { code: "backups_off", predicate: "has been restarted without --backup-to", advice: SWITCH_ON };
  // A failed backup has its own finding, and is the likely cause of any lag.
  if (condition === "current") return checkLag(machine);
  if (condition !== "overdue") return undefined;
  const last = lastAt === undefined ? "there is none yet" : `the last one is from ${formatTime(lastAt)}`;
  const advice = machine.faults.some(({ kind }) => kind === "backup")
    ? "repair the failure, and then run `quorate backup now`"
    : "a backup is slow or hangs, so check the destination; restarting `quorate join` abandons that backup";
  return { code: "backup_overdue", predicate: `is overdue with a backup: ${last}`, advice };
}

function checkLag({ pieces }: AnsweringMachine): Cause | undefined {
  if (!isLagging(pieces)) return undefined;
  const { lagMs = 0, problem } = pieces ?? {};
  const minutes = plural(Math.floor(lagMs / 60_000), "minute");
  return {
    code: "backup_lagging",
    key: problem ?? "",
    predicate: `has no backup of the last ${minutes} of writes${problem === undefined ? "" : `: ${problem}`}`,
    advice:
      "check that the destination is fast enough and lets the agents write below `pieces-`, and run `quorate backup now`",
  };
}
