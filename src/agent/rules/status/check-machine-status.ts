/** The findings about one machine that has answered. Pure. */
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { plural } from "#lib/plural.ts";
import { needsRenewal } from "#wire/signed/assess-health.ts";
import { nameSource } from "../choose-source.ts";
import { isReplaced } from "../lineage.ts";
import { hasLeader, type MachineFault } from "../machine-status.ts";
import type { AnsweringMachine } from "../machine-survey.ts";
import { formatTime } from "../recovery-request.ts";
import { findShortage } from "../required-space.ts";
import { listData } from "../silent-members.ts";
import { formatQuotaShare, getQuotaShare, QUOTA_SHARES } from "../space/quota-share.ts";
import { adviseNearQuota } from "../space/space-advice.ts";
import { type ClusterStatusView, findMembership, hasInvalidCertificate } from "./cluster-status-view.ts";
import {
  CHECK_LEARNER,
  createFinding,
  REPAIR_BACKUPS,
  SEE_LOG,
  type StatusCode,
  type StatusFinding,
} from "./status-finding.ts";

/** A smaller difference between two clocks is ignored, because it may just be the latency of the response. */
const MINUTE_MS = 60_000;
const REJOIN =
  "restart `quorate join` there with --rejoin, which moves the data aside and joins as a new member";

const FAULTS: Readonly<Record<MachineFault["kind"], { readonly code: StatusCode; readonly text: string }>> = {
  report: { code: "cannot-report", text: "cannot report to the discovery service" },
  healing: { code: "cannot-heal", text: "has settings with which a new machine could not replace a member" },
  backup: { code: "backup-failed", text: "cannot back up the cluster" },
  space: { code: "cannot-make-room", text: "cannot make room in its database" },
  port: { code: "port-closed", text: "cannot open its agent's port" },
};

export function checkMachineStatus(
  machine: AnsweringMachine,
  view: ClusterStatusView,
): readonly StatusFinding[] {
  const found = [
    checkCertificate(machine),
    checkStart(machine) ?? checkData(machine, view) ?? checkMember(machine, view),
    ...checkLostWrites(machine, view),
    ...machine.faults.map(({ kind, problem, advice = kind === "backup" ? REPAIR_BACKUPS : SEE_LOG }) =>
      createFinding(FAULTS[kind].code, `${machine.name} ${FAULTS[kind].text}: ${problem}`, advice),
    ),
    checkQuota(machine),
    checkClock(machine),
    checkDisk(machine),
  ];
  return found.flatMap((finding) => (finding === undefined ? [] : [{ ...finding, machine: machine.name }]));
}

function checkCertificate(machine: AnsweringMachine): StatusFinding | undefined {
  const { name, member, time } = machine;
  if (member?.certificate === undefined) return undefined;
  const { file, from, until } = member.certificate;
  const subject = `the certificate ${file} of ${name}`;
  const advice = "renew it, for example with `quorate pki renew`";
  if (time < from)
    return createFinding(
      "certificate-expired",
      `${subject} is not valid before ${formatTime(from)}`,
      "check that machine's clock",
    );
  if (hasInvalidCertificate(machine))
    return createFinding("certificate-expired", `${subject} expired at ${formatTime(until)}`, advice);
  if (!needsRenewal(member.certificate, time)) return undefined;
  return createFinding("certificate-expiring", `${subject} expires at ${formatTime(until)}`, advice);
}

function checkStart({ name, activity: { type, reason = "" } }: AnsweringMachine): StatusFinding | undefined {
  if (type !== "failed") return undefined;
  const problem = `the member on ${name} does not start, and its log ends with: ${reason}`;
  return createFinding(
    "start-failed",
    problem,
    "fix the error in the log; the agent keeps trying to start the member",
  );
}

function checkData(machine: AnsweringMachine, view: ClusterStatusView): StatusFinding | undefined {
  const { name, data, lineage, member, activity } = machine;
  if (data === undefined) return undefined;
  const isListed = findMembership(machine, view) !== undefined;
  // Without a quorum, do not advise `--rejoin`, because this may be the best data that is left.
  const rejoin =
    view.serving === undefined ? "keep the machine running until the cluster has a quorum again" : REJOIN;
  if (data.state === "left" && !isListed)
    return createFinding("left", `${name} has left the cluster`, "stop `quorate join` on that machine");
  // After a recovery, the machine joins the new cluster by itself.
  if (isReplaced(lineage, data.clusterId) || activity.type === "frozen") return undefined;
  if (data.state === "damaged")
    return createFinding(
      "data-damaged",
      `the data of ${name} in ${data.path} is damaged: ${data.damage}`,
      rejoin,
    );
  if (isListed || hasLeader(member)) return undefined;
  if (data.clusterId !== view.clusterId)
    return createFinding(
      "other-cluster",
      `${name} has the data of another cluster, ${data.clusterId}`,
      `check its join URL and its data directory; if both are right, ${rejoin}`,
    );
  if (machine.isUnpromoted)
    return createFinding(
      "removed",
      `the learner on ${name} was removed before it got a vote`,
      `the machine tries again by itself; ${CHECK_LEARNER}`,
    );
  return createFinding("removed", `${name} is no longer a member`, rejoin);
}

/**
 * Reports a member that has no leader or does not run. Machines that are not members, such as spares, may wait
 * indefinitely.
 */
function checkMember(machine: AnsweringMachine, view: ClusterStatusView): StatusFinding | undefined {
  const { name, member, activity } = machine;
  if (findMembership(machine, view) === undefined || hasLeader(member)) return undefined;
  if (member?.role === "unknown" && machine.isDefragmenting) return undefined;
  if (member?.role === "unknown") {
    const { problem = "it does not answer", advice = SEE_LOG } = member.fault ?? {};
    return createFinding("health-unknown", `the agent of ${name} cannot ask its member: ${problem}`, advice);
  }
  // The finding about the quorum already covers every member.
  if (view.serving === undefined) return undefined;
  if (member?.role === "no-leader")
    return createFinding(
      "no-leader",
      `${name} has no leader, although the cluster has one`,
      "check that it and the other members reach each other's peer URLs",
    );
  return createFinding(
    "member-down",
    `${name} does not serve clients: ${activity.reason ?? "it is starting"}`,
    `if this lasts, ${SEE_LOG}`,
  );
}

function checkLostWrites(
  machine: AnsweringMachine,
  { machines }: ClusterStatusView,
): readonly StatusFinding[] {
  const lost = listData(machine).filter(({ hasLostWrites }) => hasLostWrites);
  return lost.map((data) => {
    const command = `\`quorate recover --from ${nameSource({ machine, data }, machines)}\``;
    const otherwise =
      data.folder === undefined
        ? "the machine moves it aside when it joins"
        : "delete that folder to end this warning";
    return createFinding(
      "lost-writes",
      `${machine.name} has writes that the recovered cluster lacks, in ${data.path}`,
      `${command} returns to that data, and gives up the writes since the recovery; otherwise, ${otherwise}`,
    );
  });
}

/** Warns of a database that is near its quota. Once the NOSPACE alarm is raised, the alarm's own finding takes over. */
function checkQuota(machine: AnsweringMachine): StatusFinding | undefined {
  const { name, member, alarms = [] } = machine;
  if (member === undefined || getQuotaShare(member) < QUOTA_SHARES.warn) return undefined;
  if (alarms.some(({ type }) => type === "NOSPACE")) return undefined;
  return createFinding(
    "near-quota",
    `the database of ${name} uses ${formatQuotaShare(member)}, and at 100% the cluster rejects writes`,
    adviseNearQuota(machine),
  );
}

function checkClock({ name, clockAheadMs }: AnsweringMachine): StatusFinding | undefined {
  const minutes = Math.abs(clockAheadMs) / MINUTE_MS;
  if (minutes < 1) return undefined;
  const difference = `${plural(Math.round(minutes), "minute")} ${clockAheadMs > 0 ? "ahead of" : "behind"}`;
  return createFinding(
    "wrong-clock",
    `the clock of ${name} is ${difference} this machine's`,
    "correct the wrong clock, because reports, backups and certificates depend on it",
  );
}

function checkDisk(machine: AnsweringMachine): StatusFinding | undefined {
  const shortage = findShortage(machine, machine.member?.dbBytes ?? 0);
  if (shortage === undefined) return undefined;
  const { folder, freeBytes, requiredBytes } = shortage;
  return createFinding(
    "low-disk",
    `${machine.name} has ${formatHumanBytes(freeBytes)} of free space, and a recovery would need at least ${formatHumanBytes(requiredBytes)}`,
    `free some space on the disk of its ${folder}, or enlarge the disk`,
  );
}
