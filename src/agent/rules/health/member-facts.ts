/** Turns the agents' answers into the facts that `judgeCluster` needs. Pure. */

import type { ClusterFacts, MachineFacts, MemberFacts } from "#discovery-api/health/facts.ts";
import type { Cause } from "#discovery-api/health/finding.ts";
import { listVoters, sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { AGENT_SILENT } from "#discovery-api/signed/reported-health.ts";
import type { Problem } from "#lib/errors.ts";
import { getQuorum } from "#lib/quorum.ts";
import { isReplaced } from "../lineage.ts";
import { BOTH_JOIN_URLS, isServing, toMemberEvidence } from "../machine-status.ts";
import { type AnsweringMachine, describeSilence, type SilentMember } from "../machine-survey.ts";
import { checkRoomForCopy } from "../space.ts";
import { type ClusterStatus, findMembership, type TokenHints } from "./cluster-status.ts";

export const SEE_LOG = "see the log of `quorate join` on that machine";
export const CERTIFICATE_ADVICE =
  "renew any peer certificate that has expired; if the members have their own CA, give this command --peer-cacert, --peer-cert and --peer-key, or run it as root on a member with --data-dir";
export const OTHER_SECRET_ADVICE = `check the join URL here and on the machines; while the secret is being replaced, run this command with ${BOTH_JOIN_URLS}`;

/** A disk with less free space than this is full. */
const FREE_BYTES_MIN = 1_000_000;
const NO_ANSWER = { answers: false, hasFailed: false, serves: false, isAdvancing: false };

export function toClusterFacts(view: ClusterStatus, hints: TokenHints): ClusterFacts {
  const { machines, members, clusterId, size, serving } = view;
  const { report, announcements = [] } = hints;
  const own = machines.filter(({ data }) => data?.clusterId === clusterId);
  // Without a quorum, the last report is the only record of the alarms.
  const reportedAlarms = report?.clusterId === clusterId ? report?.health?.alarms : undefined;
  // A member publishes its client URLs as soon as its cluster first has a quorum.
  const isUnpublished = members.every(({ clientUrls }) => clientUrls.length === 0);
  const isUnreported = hints.size !== undefined && report === undefined;
  const newcomers = machines.filter((each) => !findMembership(each, view) && each.data?.state !== "left");
  return {
    hasAgents: true,
    isForming: clusterId === undefined || (serving === undefined && isUnpublished && isUnreported),
    size,
    members: members.map((member) => toMemberFacts(member, view)),
    newcomers: newcomers.map(toMachineFacts),
    // A machine that the cluster has rejected has exited and cannot be asked, so its last announcement has to do.
    absentees: announcements.filter(
      ({ name }) => ![...machines, ...members].some((each) => each.name === name),
    ),
    alarms: own.find(({ alarms }) => alarms !== undefined)?.alarms ?? reportedAlarms ?? [],
  };
}

export function toMachineFacts(machine: AnsweringMachine): MachineFacts {
  const { name, activity, member, time, freeBytes, freeWalBytes = freeBytes, answerMs = 0 } = machine;
  return {
    name,
    failure: toMemberEvidence(machine).hasFailed ? machine.failure : undefined,
    waitingFor: activity.type === "waiting" ? activity.reason : undefined,
    replacesInMs: activity.leftMs,
    isDiskFull: Math.min(freeBytes, freeWalBytes) < FREE_BYTES_MIN,
    certificate: member?.certificate && { ...member.certificate, checkedAt: time },
    clock: { aheadMs: machine.clockAheadMs + answerMs / 2, uncertainMs: answerMs / 2 },
  };
}

function toMemberFacts(member: ReportedMember, view: ClusterStatus): MemberFacts {
  const { id, name, isLearner, peerUrls } = member;
  const listed = { id, name: name || id, isLearner };
  const silent = view.silent.find((each) => each.id === id);
  if (silent !== undefined) {
    const cause = explainHidden(silent);
    const addedAt = name === "" ? peerUrls.join(", ") : undefined;
    return {
      ...listed,
      ...NO_ANSWER,
      addedAt,
      silence: describeSilence(silent),
      isHidden: cause !== undefined,
      cause,
    };
  }
  // A copy of the member's disk must not hide the member that serves, or one that may serve although it cannot be asked.
  const holders = view.machines.filter((each) => findMembership(each, view) === member);
  const machine =
    holders.find((each) => isServing(each.member)) ??
    holders.find((each) => each.member?.role === "unknown") ??
    holders[0];
  if (machine !== undefined) return { ...listed, ...describeAnswer(machine, member, view) };
  const cause = {
    code: "data_missing",
    predicate: "is listed as a member, but the machine does not have that member's data",
    advice: `the machine joins by itself while the cluster has a quorum; if it does not, ${SEE_LOG}`,
  } as const;
  return { ...listed, ...NO_ANSWER, cause };
}

/** Returns why a member that may be running cannot be asked. */
function explainHidden(member: SilentMember): Cause | undefined {
  const { agent, mayRun } = member;
  const answers = describeSilence(member);
  const predicate = `cannot be asked (${answers})`;
  if (agent?.type === "certificate")
    return { code: "certificate_rejected", predicate, advice: CERTIFICATE_ADVICE };
  if (!mayRun) return undefined;
  if (agent?.isOtherToken) return { code: "other_secret", predicate, advice: OTHER_SECRET_ADVICE };
  return { ...AGENT_SILENT, predicate: `${AGENT_SILENT.predicate} (${answers})` };
}

function describeAnswer(
  machine: AnsweringMachine,
  listed: ReportedMember,
  view: ClusterStatus,
): Omit<MemberFacts, "id" | "isLearner"> {
  const { member, isDefragmenting, managesSpace } = machine;
  const { role, serves, fault } = member ?? {};
  const evidence = toMemberEvidence(machine);
  const facts = toMachineFacts(machine);
  const damage = checkDamage(machine, view);
  // An agent that cannot try a read only passes on its member's claims, and a leader whose disk hangs does not step down.
  const leader = view.serving?.member;
  const isDeposed =
    serves === undefined &&
    role === "leader" &&
    leader?.role === "leader" &&
    leader !== member &&
    (leader.serves === true || (leader.appliedIndex ?? 0) > (member?.appliedIndex ?? 0));
  const isHidden = role === "unknown" && serves === undefined && !isDefragmenting && !evidence.hasFailed;
  const isStarting =
    member === undefined || (role === "starting" && serves === undefined && leader !== undefined);
  return {
    ...facts,
    ...evidence,
    hasFailed: evidence.hasFailed || damage !== undefined,
    serves: evidence.serves && !isDeposed && !listed.isLearner,
    isAdvancing: evidence.isAdvancing || isStarting || listed.isLearner,
    waitingFor: member === undefined || listed.isLearner ? facts.waitingFor : undefined,
    isCrashing: machine.crashes?.areFrequent,
    claim: readClaim(machine),
    isHidden,
    cause: damage ?? (isHidden ? explainFault(fault) : checkAddress(machine, view)),
    isDefragmenting,
    version: member?.version,
    database: member && {
      ...member,
      managesSpace,
      lacksRoomForCopy: checkRoomForCopy(machine) !== undefined,
    },
  };
}

function readClaim({ member, activity }: AnsweringMachine): MemberFacts["claim"] {
  if (member?.role !== "starting") return member?.role === "unknown" ? undefined : member?.role;
  // etcd serves no clients until it has found a leader, but it also closes its client port when it hangs in its shutdown.
  return activity.type === "stopping" ? undefined : "no-leader";
}

function explainFault({ problem = "it does not answer", advice = SEE_LOG }: Partial<Problem> = {}): Cause {
  return { code: "health_unknown", predicate: `cannot be asked by the agent: ${problem}`, advice };
}

/**
 * With a quorum, a member announces a new address by itself. Without one, it is only found if it has another member's
 * address, or by the voters that have not moved, because it can dial them. Members that have moved cannot reach each
 * other, so an election is only certain if each of them has a majority together with those that have not.
 */
function checkAddress(machine: AnsweringMachine, view: ClusterStatus): Cause | undefined {
  if (view.serving !== undefined || view.members.some((member) => sharesUrl(machine, member)))
    return undefined;
  const running = view.machines.filter(({ member, activity }) => member || activity.type === "starting");
  // The member dials the addresses in its own list, which may be older than that of the others.
  const voters = listVoters(machine.data?.members);
  const unmoved = voters.filter((voter) =>
    running.some((each) => findMembership(each, view)?.id === voter.id && sharesUrl(each, voter)),
  );
  if (unmoved.length + 1 >= getQuorum(voters.length)) return undefined;
  return {
    code: "member_moved",
    predicate: "has a new address, which the other members do not know",
    advice: "give each machine its old address back",
  };
}

export function checkDamage(machine: AnsweringMachine, view: ClusterStatus): Cause | undefined {
  const { data, lineage, activity } = machine;
  // After a recovery, the machine joins the new cluster by itself.
  if (data?.state !== "damaged" || isReplaced(lineage, data.clusterId) || activity.type === "frozen")
    return undefined;
  const predicate = `has damaged data in ${data.path}: ${data.damage}`;
  return { code: "data_damaged", predicate, advice: adviseRejoin(machine, view) };
}

export function adviseRejoin({ rejoins }: AnsweringMachine, { serving }: ClusterStatus): string {
  // Without a quorum, do not advise `--rejoin`, because this may be the best data that is left.
  if (serving === undefined) return "keep the machine running until the cluster has a quorum again";
  return rejoins
    ? "keep the machine running: it moves the data aside and joins as a new member as soon as the cluster has room for it"
    : "restart `quorate join` there with --rejoin, which moves the data aside and joins as a new member";
}
