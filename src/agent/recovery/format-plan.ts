/** Formats the plan that the operator reads before an irreversible step: a short table, and a few sentences. Pure. */

import { compareNames } from "#discovery-api/signed/members.ts";
import type { Report } from "#discovery-api/signed/messages.ts";
import { SILENT_AFTER_MS } from "#discovery-api/signed/reported-health.ts";
import { plural } from "#lib/plural.ts";
import { alignColumns } from "#lib/terminal/align-columns.ts";
import { formatTime } from "#lib/time/format-time.ts";
import { formatRoughDuration } from "#lib/time/rough-duration.ts";
import { getReach } from "../rules/backups/pieces.ts";
import {
  describeChange,
  describeReach,
  explainShortfall,
  getReachTime,
} from "../rules/backups/restore-target.ts";
import {
  type Differences,
  explainGuesses,
  type KeyGroup,
  type LeaseSummary,
} from "../rules/backups/restored-keys.ts";
import { listAgentAddresses } from "../rules/contact.ts";
import { isReplaced } from "../rules/lineage.ts";
import { type DataStatus, isServing, type ListedBackup } from "../rules/machine-status.ts";
import { type AnsweringMachine, describeSilence, type MachineSurvey } from "../rules/machine-survey.ts";
import { chooseCarryover, keepsUsers } from "../rules/recovery/carryover.ts";
import { nameSource } from "../rules/recovery/choose-source.ts";
import type { FullPlan } from "../rules/recovery/confirm-plan.ts";
import type { RecoveryDecision } from "../rules/recovery/plan-recovery.ts";
import {
  type Carryover,
  getTarget,
  LEASES_FLAG,
  type RecoveryRequest,
  type RestoreTarget,
  USERS_FLAG,
} from "../rules/recovery/recovery-request.ts";
import { isAheadOfMembers, type RecoverySource } from "../rules/recovery/recovery-source.ts";

const MAY_LACK_WRITES =
  "An earlier restore took this backup from one member's disk, so it also lacks any write that this member had missed.";
const USERS_GO_BACK =
  "Users and roles go back to the full backup. If you enabled users after it, EVERY CLIENT GETS FULL ACCESS until you enable them again.";
const ROLLED_BACK =
  "The members lack writes that this backup has, so their disks were probably rolled back. The plan brings back those ABANDONED writes, in place of those that were made since the rollback.";

const STOP_LOCK_HOLDERS =
  "LOCKS AND LEADERSHIPS RETURN TO THEIR FORMER HOLDERS, so first stop the applications that rely on them, such as Patroni.";
const OFFER_PREFIX =
  "If you only need some deleted or overwritten keys back, use --prefix instead, which stops no member and keeps all other writes.";

export const LATEST_HAS_MISTAKES =
  "That is the newest state in the backups, so it INCLUDES ANY MISTAKE made before then. To undo one, give an earlier --time or --revision.";

/** A smaller difference between two clocks is not worth the operator's attention. */
const CLOCK_NOTICE_MS = { timed: 2000, other: 60_000 };

/**
 * Formats a table with one row for each machine and each silent member, and one for the best backup. Every recovery
 * moves more data aside, so such data only gets a row if it matters to this decision.
 * @param named The addresses that the operator has given.
 * @param now Milliseconds since 1970.
 */
export function formatSources(
  decision: RecoveryDecision,
  survey: MachineSurvey,
  named: readonly string[],
  now: number,
): readonly string[] {
  const { machines, failures } = survey;
  const chosen = decision.type === "plan" ? decision.source : undefined;
  const mark = (isChosen: boolean, name: string): string => `${isChosen ? "*" : " "} ${name}`;
  const offered = "commands" in decision ? decision.commands.map(({ from }) => from) : [];
  const listRelevantAside = (machine: AnsweringMachine): readonly DataStatus[] =>
    machine.aside.filter(
      (data) =>
        data === chosen?.data ||
        data.hasLostWrites ||
        offered.includes(nameSource({ machine, data }, machines)),
    );
  const rows = machines.flatMap((machine) =>
    [machine.data, ...listRelevantAside(machine)].map((data) => [
      mark(data !== undefined && data === chosen?.data, nameSource({ machine, data }, machines)),
      listAgentAddresses(machine)[0] ?? machine.address,
      ...describeData(machine, data),
    ]),
  );
  const backup =
    chosen?.backup ??
    decision.sources.flatMap((source) => source.backup ?? []).toSorted((a, b) => b.time - a.time)[0];
  if (backup !== undefined) {
    const { time, revision, lastEntry } = getReach(backup);
    const entry = `${backup.generation}/${lastEntry.term}/${lastEntry.index}`;
    const hasPieces = revision > backup.revision;
    const pieces = hasPieces ? `, with pieces up to ${formatTime(getReachTime(backup))}` : "";
    rows.push([
      mark(backup === chosen?.backup, "backup"),
      "-",
      entry,
      formatRoughDuration(now - time),
      `taken at ${formatTime(backup.time)}${pieces}`,
    ]);
  }
  const silent = decision.silent.toSorted((a, b) => compareNames(a.label, b.label));
  for (const member of silent)
    rows.push([
      mark(false, member.label),
      listAgentAddresses(member)[0] ?? "-",
      "-",
      "-",
      `no answer (${describeSilence(member)})`,
    ]);
  for (const [address, { type, text }] of failures) {
    // Former members' addresses are expected to be silent. Show a failure only if the operator named the address, if no
    // machine has responded, or if a certificate was rejected.
    const isWanted = named.includes(address) || machines.length === 0 || type === "certificate";
    if (isWanted && !rows.some((row) => row[1] === address))
      rows.push([mark(false, "-"), address, "-", "-", `no answer (agent: ${text})`]);
  }
  return rows.length === 0
    ? []
    : alignColumns([[mark(false, "SOURCE"), "ADDRESS", "GENERATION/TERM/INDEX", "AGE", "STATE"], ...rows]);
}

function describeData(
  { member, lineage, time, attempts }: AnsweringMachine,
  data: DataStatus | undefined,
): readonly string[] {
  if (data === undefined) return ["-", "-", "no data"];
  const { contents, damage, state, folder, generation } = data;
  if (damage !== undefined) return ["-", "-", `damaged: ${damage}`];
  const notes = [
    { intact: "intact", damaged: "damaged", removed: "a removed member's", left: "has left the cluster" }[
      state
    ],
    isReplaced(lineage, data.clusterId) && "from before the last recovery",
    data.hasLostWrites && "with writes that the recovery missed",
    folder === undefined && attempts.length > 0 && "frozen",
    folder === undefined && isServing(member) && `serving as ${member?.role}`,
  ];
  const text = notes.filter(Boolean).join(", ");
  if (contents === undefined) return [`${generation}/-/${member?.appliedIndex ?? "-"}`, "current", text];
  // Both times come from that machine's clock, so the age is right even if the clock is wrong.
  return [
    `${generation}/${contents.lastEntry.term}/${contents.lastEntry.index}`,
    formatRoughDuration(time - contents.writtenAt),
    text,
  ];
}

/** Lists the facts that the operator should know although they do not change the plan. */
export function listPlanWarnings(
  decision: RecoveryDecision,
  { machines }: MachineSurvey,
  request: RecoveryRequest,
  report: Report | undefined,
  now: number,
): readonly string[] {
  const { origin, time } = request;
  const chosen = decision.type === "plan" ? decision.source.backup : undefined;
  const warnings = listBackupWarnings(
    chosen,
    decision.sources,
    machines,
    getTarget(request) ?? { time: "latest" },
  );
  for (const { name, obstacle, isDeferred } of decision.type === "plan" ? decision.joins : []) {
    if (obstacle === undefined) continue;
    const repair = isDeferred
      ? ` The version that it needs cannot run on its present data, so only after the recovery, ${obstacle.advice}.`
      : "";
    warnings.push(`${name} cannot join the new cluster: ${obstacle.problem}.${repair}`);
  }
  if (decision.type === "plan" && decision.isLossless) return warnings;
  const damaged = machines.filter(
    ({ data, lineage }) => data?.damage !== undefined && !isReplaced(lineage, data.clusterId),
  );
  if (decision.type === "plan" && time === undefined && damaged.length > 0)
    warnings.push(
      `The damaged data of ${joinNames(damaged.map(({ name }) => name))} may hold newer writes. If you can repair it, for example by mounting a missing disk, do that and restart \`quorate join\` there first.`,
    );
  if (report === undefined) return warnings;
  const { health, lastBackup, members } = report;
  const author = members.find(({ id }) => id === health?.by)?.name ?? "A member";
  if (
    health?.hasQuorum &&
    now - health.time < SILENT_AFTER_MS &&
    !machines.some(({ member }) => isServing(member))
  )
    warnings.push(
      `${author} reported a quorum ${formatRoughDuration(now - health.time)} ago. If your outage began before then, the cluster may still be running, so do not continue.`,
    );
  const isFound = decision.sources.some(
    ({ backup }) => backup !== undefined && !backup.isOfStoppedMember && backup.time >= (lastBackup ?? 0),
  );
  if (lastBackup !== undefined && !isFound && origin === undefined && machines.length > 0)
    warnings.push(
      `The cluster reported a backup at ${formatTime(lastBackup)}, but no machine that has answered finds it.`,
    );
  return warnings;
}

/** Lists the reasons why the chosen backup, if there is one, may not be the state that the operator has asked for. */
export function listBackupWarnings(
  chosen: ListedBackup | undefined,
  sources: readonly RecoverySource[],
  machines: readonly AnsweringMachine[],
  target: RestoreTarget,
): string[] {
  const isTimed = typeof target.time === "number" && chosen?.reach !== undefined;
  const warnings = machines.flatMap((machine) => [
    ...warnOfClock(machine, isTimed),
    ...(machine.backups?.problem === undefined ? [] : [`${machine.name} ${machine.backups.problem}.`]),
    ...warnOfDamage(machine),
  ]);
  if (chosen === undefined) return warnings;
  const isRolledBack = sources.some(
    (source) => source.backup === chosen && isAheadOfMembers(source, sources),
  );
  return [
    ...warnings,
    ...warnOfShortfall(chosen, sources, machines, target),
    ...(isRolledBack ? [ROLLED_BACK] : []),
  ];
}

function warnOfDamage({ name, backups }: AnsweringMachine): readonly string[] {
  const damaged = backups?.found.filter((backup) => backups.damaged.includes(backup.name)) ?? [];
  return damaged.map(
    ({ time }) =>
      `The backup of ${formatTime(time)} is skipped, because ${name} has found it damaged. If you have repaired it, restart \`quorate join\` there.`,
  );
}

/** @param isTimed Whether the plan relies on the times at which single writes arrived. */
function warnOfClock({ name, clockAheadMs }: AnsweringMachine, isTimed: boolean): readonly string[] {
  if (Math.abs(clockAheadMs) < (isTimed ? CLOCK_NOTICE_MS.timed : CLOCK_NOTICE_MS.other)) return [];
  const difference = `The clock of ${name} is ${formatRoughDuration(Math.abs(clockAheadMs))} ${clockAheadMs > 0 ? "ahead of" : "behind"} this machine's.`;
  const effect = clockAheadMs > 0 ? "ends that much too early" : "INCLUDES LATER WRITES";
  const doubt = `If it has recorded the pieces, the restore ${effect}. --revision does not depend on any clock.`;
  return [isTimed ? `${difference} ${doubt}` : difference];
}

function warnOfShortfall(
  chosen: ListedBackup,
  sources: readonly RecoverySource[],
  machines: readonly AnsweringMachine[],
  target: RestoreTarget,
): readonly string[] {
  const listed = sources.flatMap(({ backup }) => backup ?? []);
  const revisions = machines
    .filter(({ data }) => data?.clusterId === chosen.clusterId)
    .map(({ data, member }) => member?.revision ?? data?.contents?.revision ?? 0);
  const shortfall = explainShortfall(chosen, listed, target, revisions);
  return shortfall === undefined ? [] : [`T${shortfall.slice(1)}.`];
}

/**
 * Says what will happen, what is lost, and what becomes of the present data.
 * @param leases Those of the plan's backup, if they are known.
 */
export function formatPlan(
  plan: FullPlan,
  request: RecoveryRequest,
  now: number,
  leases?: LeaseSummary,
): readonly string[] {
  const { source, size, backsUp } = plan;
  const carryover = chooseCarryover(plan, request);
  const others = plan.joins.filter(({ obstacle }) => obstacle === undefined);
  const joining =
    others.length === 0 || size === 1
      ? ""
      : `, and ${joinNames(others.map(({ name }) => name))} can then join it`;
  return [
    `${source.machine.name} will start a new cluster for ${plural(size, "member")} from ${describeSource(source, request)}${joining}.`,
    ...(source.backup === undefined ? [] : [`Its keys will be those of ${describeReach(source.backup)}.`]),
    ...(request.time === "latest" && request.revision === undefined ? [LATEST_HAS_MISTAKES] : []),
    describeLoss(plan, request, now),
    ...(source.backup === undefined
      ? []
      : [...describeUsers(carryover, leases?.differences), ...describeLeases(carryover, leases)]),
    "The cluster is unavailable until the new one has started.",
    `${backsUp ? "The current state is backed up first, and each" : "Each"} machine keeps its current data in an aside-… folder.`,
    ...(request.time !== undefined && isServing(source.machine.member) ? [OFFER_PREFIX] : []),
  ];
}

function describeUsers(
  carryover: Carryover | undefined,
  differences: Differences | undefined,
): readonly string[] {
  if (carryover === undefined) return [USERS_GO_BACK];
  const offer = `For the backup's, add ${USERS_FLAG}.`;
  if (differences === undefined)
    return {
      present: [`If users are enabled now, the present users and roles stay. ${offer}`],
      fallback: [`The cluster gets the backup's users and roles, unless only the present ones are enabled.`],
      backup: [USERS_GO_BACK],
    }[carryover.users];
  const { usersEnabled, changedUsers } = differences;
  const { now, inBackup } = usersEnabled;
  const changes =
    changedUsers.count === 0
      ? []
      : [`Users and roles have ${formatKeys(changedUsers, "difference")} from the backup's.`];
  if (now === inBackup && changes.length === 0) return [];
  if (keepsUsers(carryover, usersEnabled))
    return [
      `The present users and roles stay${inBackup ? "" : ", although the backup has users turned off"}. ${offer}`,
      ...changes,
    ];
  const effect = inBackup
    ? ", which turns users ON"
    : ", which turns users OFF, so EVERY CLIENT GETS FULL ACCESS";
  return [`Users and roles go back to the full backup${now === inBackup ? "" : effect}.`, ...changes];
}

function describeLeases(
  carryover: Carryover | undefined,
  leases: LeaseSummary | undefined,
): readonly string[] {
  if (carryover?.checksLeases) {
    const released = leases?.differences?.releasedKeys;
    const offer = `To bring them back, and with them any lock to its former holder, add ${LEASES_FLAG}.`;
    if (released === undefined) return [`Keys that have lost their lease since then are left out. ${offer}`];
    return released.count === 0
      ? []
      : [`Left out, because they have lost their lease since then: ${formatKeys(released)}.`, offer];
  }
  if (leases === undefined) return [`Every key that had a lease comes back with it. ${STOP_LOCK_HOLDERS}`];
  const { leasedKeys, guessedLeases } = leases;
  if (leasedKeys.count === 0) return [];
  const guesses = guessedLeases === 0 ? [] : [`T${explainGuesses(guessedLeases).slice(1)}.`];
  return [`Keys with a lease come back: ${formatKeys(leasedKeys)}.`, STOP_LOCK_HOLDERS, ...guesses];
}

/** Formats a number of keys with their examples, such as `4 keys ("a", "b", "c", …)`. */
export function formatKeys({ count, examples }: Omit<KeyGroup, "bytes">, noun = "key"): string {
  const shown = [...examples.map((key) => JSON.stringify(key)), ...(count > examples.length ? ["…"] : [])];
  return `${plural(count, noun)} (${shown.join(", ")})`;
}

function describeSource({ data, backup }: RecoverySource, { origin }: RecoveryRequest): string {
  if (backup !== undefined)
    return `${origin?.keys === undefined ? "the" : "the other cluster's"} backup of ${formatTime(backup.time)}${describeChange(backup)}`;
  return data?.folder === undefined ? "its own data" : `its data in ${data.folder}`;
}

function describeLoss(
  { source, isLossless, silent }: FullPlan,
  { origin, from }: RecoveryRequest,
  now: number,
): string {
  const { backup, data, machine } = source;
  if (isLossless)
    return "A majority's logs were compared, so no acknowledged write will be lost, except for keys of the old v2 API.";
  if (origin?.keys !== undefined) return "Every key that this cluster holds now WILL BE LOST.";
  if (backup !== undefined) {
    const span = backup.reach?.isRewound ? "" : ` of the ${formatRoughDuration(now - getReach(backup).time)}`;
    const loss = `Every write${span} since then WILL BE LOST, and so will all v2 keys.`;
    return backup.isOfStoppedMember ? `${loss} ${MAY_LACK_WRITES}` : loss;
  }
  const age =
    data?.contents === undefined
      ? ""
      : `, which last changed ${formatRoughDuration(machine.time - data.contents.writtenAt)} ago,`;
  const missing =
    from === undefined && silent.length > 0
      ? ` (${joinNames(silent.map(({ label }) => label))} may have more)`
      : "";
  return `Any write that is not in that data${age} WILL BE LOST${missing}, and so will all v2 keys.`;
}

export function joinNames(names: readonly string[]): string {
  return new Intl.ListFormat("en-GB").format([...new Set(names)].toSorted());
}
