/** The findings about the cluster as a whole, which no single machine's status shows. Pure. */

import { toProblem } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { findWeakness } from "#wire/signed/check-protection.ts";
import type { ReportedMember } from "#wire/signed/messages.ts";
import { SIDES } from "#wire/signed/protection.ts";
import { nameSource } from "../choose-source.ts";
import { sharesUrl } from "../decide-join.ts";
import { listOpenAttempts, uniqueBy } from "../known-clusters.ts";
import { hasLeader } from "../machine-status.ts";
import { describeSilence, type SilentMember } from "../silent-members.ts";
import { adviseFull } from "../space/space-advice.ts";
import {
  type ClusterStatusView,
  findMembership,
  hasInvalidCertificate,
  type TokenHints,
} from "./cluster-status-view.ts";
import {
  BOTH_JOIN_URLS,
  CHECK_LEARNER,
  createFinding,
  SEE_LOG,
  type StatusFinding,
} from "./status-finding.ts";

const CERTIFICATE_ADVICE =
  "renew any peer certificate that has expired; if the members have their own CA, give this command --peer-cacert, --peer-cert and --peer-key, or run it as root on a member with --data-dir";
const OTHER_SECRET_ADVICE = `check the join URL here and on the machines; while the secret is being replaced, run this command with ${BOTH_JOIN_URLS}`;
const CORRUPT_ADVICE =
  "find the member that differs with `etcdctl endpoint hashkv --cluster`, stop it, and then run `etcdctl alarm disarm`";

export function checkClusterStatus(view: ClusterStatusView, hints: TokenHints): readonly StatusFinding[] {
  const found = [
    // Report only the first of these findings, because each one explains those after it.
    checkAnswers(view, hints) ??
      checkAttempts(view) ??
      checkSplit(view) ??
      checkFormed(view, hints) ??
      checkQuorum(view) ??
      checkSize(view, hints),
    ...checkAlarms(view, hints),
    ...view.members.map((member) => checkMember(member, view)),
    ...findWeakMembers(view),
    checkService(hints),
  ];
  return found.filter((finding) => finding !== undefined);
}

function checkAnswers(
  { machines, failures }: ClusterStatusView,
  { error }: TokenHints,
): StatusFinding | undefined {
  if (machines.length > 0) return undefined;
  if (failures.size === 0 && error !== undefined)
    return createFinding(
      "no-answer",
      "no machine of this cluster is known, because its token cannot be read",
      "check the join URL and the discovery service, or give a member's address to --machine",
    );
  const answers = [...failures].map(([address, { text }]) => `${address}: ${text}`).toSorted();
  const problem =
    answers.length === 0
      ? "no machine of this cluster is known"
      : `no agent has answered (${answers.join("; ")})`;
  if ([...failures.values()].some(({ type }) => type === "certificate"))
    return createFinding("no-answer", problem, CERTIFICATE_ADVICE);
  if ([...failures.values()].some(({ isOtherToken }) => isOtherToken))
    return createFinding("no-answer", problem, OTHER_SECRET_ADVICE);
  return createFinding(
    "no-answer",
    problem,
    "start `quorate join` on the machines; if it runs, give their current addresses to --machine, or run this command on one of them",
  );
}

function checkAttempts({ machines }: ClusterStatusView): StatusFinding | undefined {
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

function checkSplit({ machines, clusterId }: ClusterStatusView): StatusFinding | undefined {
  const serving = machines.filter(({ member, data }) => hasLeader(member) && data !== undefined);
  if (serving.every(({ data }) => data?.clusterId === clusterId)) return undefined;
  const own = machines.filter(({ data }) => data?.state === "intact" && data.clusterId === clusterId);
  const sides = uniqueBy([...own, ...serving], ({ data }) => String(data?.clusterId));
  const places = sides.map(({ name, data }) => `${name} is in cluster ${data?.clusterId}`);
  const commands = sides.map(
    (machine) => `\`quorate recover --from ${nameSource({ machine, data: machine.data }, machines)}\``,
  );
  return createFinding(
    "split",
    `the cluster has split: ${places.join(", and ")}`,
    `stop the applications, and choose the side whose data to keep with ${commands.join(" or ")}`,
  );
}

function checkFormed(
  { clusterId, machines, size }: ClusterStatusView,
  { announcements = [] }: TokenHints,
): StatusFinding | undefined {
  if (clusterId !== undefined) return undefined;
  // A founder with a wrong address runs although it does not answer, and only its announcement says why it waits.
  const silent = announcements.filter(({ name }) => !machines.some((each) => each.name === name));
  const reasons = [
    ...machines.flatMap(({ name, activity: { reason } }) => (reason ? `${name} is waiting: ${reason}` : [])),
    ...silent.map(({ name, reason }) => `${name} does not answer, and last said: ${reason}`),
  ];
  const missing = (size ?? 0) - machines.length - silent.length;
  const advice =
    missing > 0
      ? `start \`quorate join\` on ${plural(missing, "more machine")}`
      : "if this lasts, see the machines' logs, and `quorate docs cluster/join-checks`";
  const problem = ["the cluster has not formed yet", ...(missing > 0 && silent.length === 0 ? [] : reasons)];
  return createFinding("not-formed", problem.join("; "), advice);
}

/**
 * Reports a missing quorum. It advises a recovery only if too few voters can still be running, because a member that we
 * cannot query may still be accepting writes.
 */
function checkQuorum(view: ClusterStatusView): StatusFinding | undefined {
  const { machines, members, silent, serving } = view;
  if (serving !== undefined) return undefined;
  const rejected = [
    ...machines.filter((machine) => findMembership(machine, view) && hasInvalidCertificate(machine)),
    ...silent.filter(({ agent }) => agent?.type === "certificate"),
  ];
  if (rejected.length > 0)
    return createFinding(
      "quorum-unknown",
      `cannot tell whether the cluster has a quorum, because of invalid or rejected certificates (${rejected.map(({ name }) => name).join(", ")})`,
      "correct the certificates first, because the members may still be taking writes",
    );
  const voters = members.filter(({ isLearner }) => !isLearner);
  const down = voters.filter((voter) => !mayVote(voter, view));
  if (down.length < voters.length / 2)
    return createFinding(
      "quorum-unknown",
      "no member reports a leader, although a majority of the voters may be running",
      "if this lasts, check that the members reach each other's peer URLs, and see their logs",
    );
  return createFinding(
    "no-quorum",
    `the cluster has no quorum without ${down.map(({ name, id }) => name || id).join(", ")}`,
    "bring those members back with their data and their addresses; if that is impossible, run `quorate recover`",
  );
}

/**
 * Whether a voter may be running and reachable. A member that has moved only counts if it has another member's address,
 * where the agents find it, or if it can dial a member that has not moved.
 */
function mayVote(voter: ReportedMember, view: ClusterStatusView): boolean {
  if (view.silent.some(({ id, mayRun }) => id === voter.id && mayRun)) return true;
  const running = view.machines.filter(({ member, activity }) => member || activity.type === "starting");
  const hasAnchor = running.some((each) => sharesUrl(each, findMembership(each, view) ?? { peerUrls: [] }));
  return running.some(
    (machine) =>
      findMembership(machine, view) === voter &&
      (hasAnchor || view.members.some((member) => sharesUrl(machine, member))),
  );
}

function checkSize(view: ClusterStatusView, { announcements = [] }: TokenHints): StatusFinding | undefined {
  const { members, machines, size = 0 } = view;
  const voters = members.filter(({ isLearner }) => !isLearner).length;
  if (voters >= size) return undefined;
  const joining = machines.filter(
    (machine) => findMembership(machine, view)?.isLearner ?? machine.data?.state !== "left",
  );
  const missing = size - voters - joining.length;
  // A machine that the cluster has rejected has exited and cannot be asked, so quote its last announcement.
  const lastAnnouncements = announcements
    .filter(({ name }) => ![...machines, ...members].some((each) => each.name === name))
    .map(({ name, reason }) => `${name} does not answer, and last said: ${reason}`);
  const obstacles = joining
    .filter(({ activity }) => activity.type === "waiting" && activity.reason !== undefined)
    .map(({ name, activity }) => `${name} is waiting: ${activity.reason}`);
  const ifSlow = members.some(({ isLearner }) => isLearner)
    ? CHECK_LEARNER
    : "see `quorate docs cluster/join-checks`";
  return createFinding(
    "vacancy",
    [`the cluster has ${voters} of its ${size} voters`, ...obstacles, ...lastAnnouncements].join("; "),
    missing > 0
      ? `start \`quorate join\` on ${plural(missing, "more machine")}, or shrink the cluster with \`quorate token resize\``
      : `wait for ${joining.map(({ name }) => name).join(", ")} to join; if this lasts, ${ifSlow}`,
  );
}

function checkAlarms(
  { machines, clusterId, members, serving }: ClusterStatusView,
  { report }: TokenHints,
): readonly StatusFinding[] {
  const own = machines.filter(({ data }) => data?.clusterId === clusterId);
  const alarmSource = own.find(({ alarms }) => alarms !== undefined);
  // Without a quorum, the last report is the only record of the alarms.
  const reported = report?.clusterId === clusterId ? report?.health?.alarms : undefined;
  return (alarmSource?.alarms ?? reported ?? []).map(({ member, type }) => {
    const name = members.find(({ id }) => id === member)?.name || `member ${member}`;
    const problem = `${name} has raised the ${type} alarm, which blocks writes`;
    return createFinding("alarm", problem, type === "NOSPACE" ? adviseFull(serving, own) : CORRUPT_ADVICE);
  });
}

function checkMember(member: ReportedMember, view: ClusterStatusView): StatusFinding | undefined {
  const machine = member.name || member.id;
  const silent = view.silent.find(({ id }) => id === member.id);
  if (silent !== undefined) return { ...explainSilence(silent, view), machine };
  if (view.machines.some((each) => findMembership(each, view) === member)) return undefined;
  const problem = `${machine} is a member, but its machine does not have that member's data`;
  const advice = `the machine joins by itself while the cluster has a quorum; if it does not, ${SEE_LOG}`;
  return { ...createFinding("data-missing", problem, advice), machine };
}

function explainSilence(member: SilentMember, { serving }: ClusterStatusView): StatusFinding {
  const { label, agent, mayRun } = member;
  const answers = describeSilence(member);
  if (agent?.type === "certificate")
    return createFinding("certificate-rejected", `${label} cannot be asked (${answers})`, CERTIFICATE_ADVICE);
  if (agent?.isOtherToken && mayRun)
    return createFinding("other-secret", `${label} cannot be asked (${answers})`, OTHER_SECRET_ADVICE);
  if (mayRun)
    return createFinding(
      "orphan",
      `${label} seems to run, but its agent does not answer (${answers})`,
      "restart the member with `quorate join`; if that already runs there, open the agent's port in the firewall",
    );
  const replacement = serving === undefined ? "" : ", or on a new machine to replace it";
  return createFinding(
    "silent",
    `${label} does not answer (${answers})`,
    `check the network, and start \`quorate join\` on that machine${replacement}`,
  );
}

/**
 * Finds the members that have less protection than the others. A member with intact data starts with any settings, so
 * only this finding reveals that it has weakened the cluster's security.
 */
function findWeakMembers(view: ClusterStatusView): readonly StatusFinding[] {
  const members = view.machines.filter((machine) => findMembership(machine, view) !== undefined);
  return members.flatMap(({ name, protection }) =>
    SIDES.flatMap((side) => {
      const weakness = protection && findWeakness(name, protection, members, side);
      if (weakness === undefined) return [];
      const code = protection?.allowsLess ? "less-protection-allowed" : "less-protection";
      const advice = `on ${name}, ${weakness.advice}; then restart it`;
      return { ...createFinding(code, weakness.problem, advice), machine: name };
    }),
  );
}

function checkService({ error }: TokenHints): StatusFinding | undefined {
  if (error === undefined) return undefined;
  const {
    problem,
    advice = "check the service; the members run without it, but new machines need it to join",
  } = toProblem(error);
  return createFinding("service-down", `cannot read the token at the discovery service: ${problem}`, advice);
}
