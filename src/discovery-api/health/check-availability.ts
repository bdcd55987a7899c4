/** Finds out why members do not serve, and what follows from that: a lost quorum, or a vacancy. Pure. */

import { formatDuration } from "#lib/flags/flags.ts";
import { plural } from "#lib/plural.ts";
import { getQuorum } from "#lib/quorum.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { checkCertificate, isInvalid } from "./check-machines.ts";
import type { ClusterFacts, MachineFacts, MemberFacts } from "./facts.ts";
import {
  type Cause,
  createFinding,
  describeMachines,
  type Finding,
  findCauses,
  RESTART_MACHINE,
} from "./finding.ts";
import type { MemberHealthWord } from "./member-health.ts";

export interface JudgedMember extends MemberFacts {
  /** `unknown` is for a member that may be serving, but cannot be asked. */
  readonly health: MemberHealthWord | "unknown";
  readonly isCorrupt: boolean;
}

interface Situation extends ClusterFacts {
  readonly members: readonly JudgedMember[];
  readonly voters: readonly JudgedMember[];
  readonly healthyVoters: number;
  /** Whether a voter serves. */
  readonly hasQuorum: boolean;
  readonly commands: (typeof COMMANDS)[keyof typeof COMMANDS];
}

/** The parts of the advice that depend on what runs the members. */
const COMMANDS = {
  agents: {
    start: "start `quorate join` there",
    restart: `run \`${RESTART_MACHINE}\``,
    forceRestart: `run \`${RESTART_MACHINE} --force\``,
    replace: "start `quorate join` on a new machine, which takes the member's place",
    remove: ({ name }: MemberFacts) =>
      `run \`quorate leave --name ${quoteForShell(name)}\`, and start a new machine`,
    recover: "run `quorate recover`",
  },
  plain: {
    start: "start the member; if it exits, run `quorate doctor -- etcd …` with its command line",
    restart: "restart the member",
    forceRestart: "restart the member",
    replace: "see `quorate docs bootstrap/members replace-a-failed-member`",
    remove: ({ id }: MemberFacts) =>
      `run \`etcdctl member remove ${quoteForShell(id)}\`, and add a new member`,
    recover: "recover the cluster as described in `quorate docs cluster/lost-quorum`",
  },
} as const;

export const CHECK_LEARNER =
  "check that the firewall lets the voters reach the learner's peer port, and read the learner's log";
const CHECK_PEERS = "check that the members reach each other's peer URLs, in both directions";
const CHECK_MACHINE = "look for a disk that hangs or is full, CPU overload or a suspended process";
/** The words of the kernel, of Node and of SQLite. */
export const DISK_FULL = /no space left on device|disk quota exceeded|ENOSPC|disk is full/i;
/** The times, IDs and IP addresses by which the same error differs from machine to machine. */
const PARTICULARS = /\d{4}-\d\d-\d\d[T ][\d:.]+|\b[\da-f]{12,16}\b|\b\d+(?:\.\d+){3}\b/g;

/** Whether a voter serves, or may do so although it cannot be asked or is not even known. */
export function mayHaveQuorum(members: readonly MemberFacts[]): boolean {
  const voters = members.filter(({ isLearner }) => !isLearner);
  if (voters.length === 0 || voters.some(({ serves }) => serves)) return true;
  const possible = voters.filter((voter) => mayVote(voter) && voter.claim !== "no-leader");
  return possible.some(({ isHidden }) => isHidden) && possible.length >= getQuorum(voters.length);
}

/** Whether the member may be running where the others look for it. A stuck member may still vote. */
function mayVote(member: MemberFacts): boolean {
  const { isHidden, hasFailed, waitingFor, certificate } = member;
  return isHidden || (isIntact(member) && !hasFailed && waitingFor === undefined && !isInvalid(certificate));
}

/** Whether the member is known to have its machine, its data and its address. */
function isIntact({ isHidden, answers, cause }: MemberFacts): boolean {
  return isHidden || (answers && cause === undefined);
}

export function hasFullDisk({ isDiskFull, failure }: MachineFacts): boolean {
  return isDiskFull === true || DISK_FULL.test(failure?.problem ?? "");
}

/** @param isInterrupted Whether another finding, such as a recovery, already explains a lost quorum or a vacancy. */
export function checkAvailability(
  facts: ClusterFacts,
  members: readonly JudgedMember[],
  isInterrupted: boolean,
): readonly Finding[] {
  const voters = members.filter(({ isLearner }) => !isLearner);
  const situation = {
    ...facts,
    members,
    voters,
    healthyVoters: voters.filter(({ health }) => health === "healthy").length,
    hasQuorum: voters.some(({ serves }) => serves),
    commands: facts.hasAgents ? COMMANDS.agents : COMMANDS.plain,
  };
  const isVacant = facts.isForming === true || voters.length < (facts.size ?? 0);
  const causes = [
    // Voters come first, because the first finding is blamed for a lost quorum.
    ...findCauses(voters, (member) => explainMember(member, situation)),
    ...findCauses(
      members.filter(({ isLearner }) => isLearner),
      (member) => explainMember(member, situation),
    ),
    ...findCauses(facts.newcomers ?? [], (machine) => {
      const cause = machine.failure && explainFailure(machine, situation);
      return cause === undefined || isVacant ? cause : { ...cause, code: "spare_failed" };
    }),
  ];
  if (isInterrupted) return causes.filter(({ code }) => code !== "member_starting");
  if (facts.isForming) return addFounding(causes, situation);
  if (situation.hasQuorum || voters.length === 0) return isVacant ? addVacancy(causes, situation) : causes;
  const explained = addLostQuorum(causes, situation);
  // Even if no voter can be asked, their list shows a vacancy.
  return isVacant && voters.every(({ isHidden }) => isHidden) ? addVacancy(explained, situation) : explained;
}

/** Returns why a member does not serve, unless that is routine, or only an effect of what another finding names. */
function explainMember(member: JudgedMember, situation: Situation): Cause | undefined {
  const { health, cause, certificate, waitingFor, isLearner, isDefragmenting, isCorrupt } = member;
  if (health === "healthy") return undefined;
  if (isInvalid(certificate)) return checkCertificate(member);
  if (cause !== undefined || health === "unknown") return cause;
  if (health === "failed" || hasFullDisk(member)) return explainFailure(member, situation);
  if (health === "unreachable") return explainSilence(member, situation);
  if (isCorrupt || isLearner || isDefragmenting) return undefined;
  if (health === "stuck") return explainStuck(member, situation);
  if (!situation.hasQuorum && waitingFor === undefined) return undefined;
  return {
    code: "member_starting",
    predicate: waitingFor === undefined ? "is starting or catching up" : `is waiting: ${waitingFor}`,
    advice: "wait; if this lasts, read the log there",
  };
}

function explainFailure(machine: MachineFacts, situation: Situation): Cause {
  const { commands, hasQuorum, voters } = situation;
  const { name, failure } = machine;
  const repair = `correct that error, and ${commands.restart}`;
  const { problem = "the reason is in the log", advice = repair } = failure ?? {};
  if (hasFullDisk(machine))
    return {
      code: "disk_full",
      predicate: `has a full disk${failure === undefined ? "" : `: ${problem}`}`,
      advice:
        "free some space on that disk or enlarge it, but delete nothing in the data directory; the member then starts by itself",
      key: "",
    };
  const replaceable = hasQuorum ? voters.find((voter) => voter === machine) : undefined;
  const otherwise =
    replaceable === undefined
      ? ""
      : (describeSpare(replaceable, situation) ?? `; if you cannot correct it, ${commands.replace}`);
  return {
    code: "member_failed",
    predicate: `has failed: ${problem}`,
    advice: advice + otherwise,
    key: removeName(problem, name).replaceAll(PARTICULARS, ""),
  };
}

/**
 * Removes a machine's name from a text, unless it is part of a longer word, as a name such as `a` often is. A regular
 * expression for each name would be too slow for a service, where anybody can report a hundred long names.
 */
function removeName(text: string, name: string): string {
  return text.replaceAll(name, (_, at: number) =>
    /[a-zA-Z\d]/.test(text.charAt(at - 1) + text.charAt(at + name.length)) ? name : "",
  );
}

function explainSilence(member: JudgedMember, situation: Situation): Cause {
  const { hasQuorum, commands } = situation;
  const { id, addedAt, isLearner, silence } = member;
  if (addedAt !== undefined)
    return {
      code: "member_unstarted",
      predicate: `has never started at ${addedAt}${isLearner ? "" : ", but already counts toward the quorum"}`,
      advice: `start it with the settings that it was added with${hasQuorum ? `, or run \`etcdctl member remove ${quoteForShell(id)}\`` : ""}`,
    };
  const predicate = silence === undefined ? "is unreachable" : `is unreachable (${silence})`;
  const advice = `check the machine and the network, and ${commands.start}`;
  if (!hasQuorum) return { code: "member_unreachable", predicate, advice };
  const otherwise = describeSpare(member, situation) ?? `; if the machine is gone, ${commands.replace}`;
  return { code: "member_unreachable", predicate, advice: advice + otherwise };
}

/** Returns the end of the advice for a member that a spare is about to replace, so that nobody starts another machine. */
function describeSpare({ id }: MemberFacts, { newcomers = [] }: Situation): string | undefined {
  const spare = newcomers.find(
    ({ waitingFor, replacesInMs }) => replacesInMs !== undefined && waitingFor?.includes(id),
  );
  return spare && `; otherwise ${spare.name} replaces it in ${formatCountdown(spare.replacesInMs ?? 0)}`;
}

/** Formats the time that is left in whole seconds, such as `4m12s`. */
export function formatCountdown(ms: number): string {
  return formatDuration(Math.max(1, Math.ceil(ms / 1000)) * 1000);
}

/** Explains a member that runs beside a serving one. It may still vote, so the advice depends on whether that vote is needed. */
function explainStuck(member: JudgedMember, situation: Situation): Cause {
  const { voters, healthyVoters, size = 0, alarms, commands } = situation;
  if (member.claim === "no-leader")
    return { code: "member_cut_off", predicate: "is cut off from the leader", advice: CHECK_PEERS };
  const predicate = "is stuck: running, but not serving and making no progress";
  if (healthyVoters < getQuorum(voters.length))
    return {
      code: "member_stuck",
      predicate,
      advice: `${CHECK_MACHINE}; the quorum depends on a stuck member's vote, so bring back any other member first, and expect a pause in writes when you ${commands.forceRestart}`,
    };
  // A member may only leave a cluster that is otherwise complete, and an alarm blocks that change.
  const mayLeave = healthyVoters === voters.length - 1 && voters.length >= size && alarms.length === 0;
  const removal = mayLeave ? `; if that does not help, ${commands.remove(member)}` : "";
  return {
    code: "member_stuck",
    predicate,
    advice: `${CHECK_MACHINE}, and then ${commands.restart}${describeSpare(member, situation) ?? removal}`,
  };
}

/** Puts an effect before its cause, as in `the cluster has no quorum: infra2 is unreachable`. */
function addEffect(effect: string, cause: Finding): Finding {
  return { ...cause, problem: `${effect}: ${cause.problem}` };
}

function addFounding(causes: readonly Finding[], situation: Situation): readonly Finding[] {
  const { size = 0, members, voters, newcomers = [], absentees = [], commands } = situation;
  const effect = "the cluster has not formed yet";
  const [cause, ...others] = causes;
  if (cause !== undefined) {
    // Founders that are gone or have failed hold their places, so no new machine can complete the founding.
    const usable = voters.filter((voter) => isIntact(voter) && !voter.hasFailed);
    const isBlocked = usable.length < getQuorum(voters.length);
    const outlook = voters.length > 0 && isBlocked ? `; ${describeOutlook(situation)}` : "";
    return [{ ...addEffect(effect, cause), advice: cause.advice + outlook }, ...others];
  }
  // With a majority running, nothing is missing for a quorum, and the other machines only wait for these.
  const idle = voters.filter(({ health }) => health === "no-quorum").map(({ name }) => name);
  if (voters.length > 0 && idle.length >= getQuorum(voters.length))
    return [
      createFinding(
        "not_formed",
        `${effect}: ${describeMachines(idle, "is running, but not serving")}`,
        `if this lasts, ${CHECK_PEERS}; also ${CHECK_MACHINE}, and then ${commands.forceRestart}`,
        idle,
      ),
    ];
  // A founder with a wrong address runs although it does not answer, and only its announcement says why it waits.
  const missing = size - members.length - newcomers.length - absentees.length;
  const reasons = [
    ...newcomers.flatMap(({ name, waitingFor }) => (waitingFor ? `${name} is waiting: ${waitingFor}` : [])),
    ...absentees.map(({ name, reason }) => `${name} does not answer, and last said: ${reason}`),
  ];
  const problem = [effect, ...(missing > 0 && absentees.length === 0 ? [] : reasons)].join("; ");
  // Without the token's reports, the machines that replace a lost cluster look like founders.
  const ifLost =
    members.length === 0
      ? `; if the cluster has run before and its machines are lost, ${commands.recover}`
      : "";
  const advice =
    missing > 0
      ? `start \`quorate join\` on ${plural(missing, "more machine")}`
      : `if this lasts, ${CHECK_PEERS}, and read their logs${ifLost}`;
  return [createFinding("not_formed", problem, advice)];
}

/**
 * Says why no voter serves. A recovery can lose writes, so it is only mentioned if a majority needs members whose
 * machine, data or address may be gone.
 */
function addLostQuorum(causes: readonly Finding[], situation: Situation): readonly Finding[] {
  const { voters, alarms } = situation;
  const effect = "the cluster has no quorum";
  const quorum = getQuorum(voters.length);
  if (mayHaveQuorum(voters)) return addDoubt(causes, situation);
  // Members may reject even reads under this alarm, which has its own finding.
  if (alarms.some(({ type }) => type === "CORRUPT") && causes.length === 0) return [];
  const running = voters.filter(mayVote);
  // A member that waits is probably waiting for the quorum.
  const cause = causes.find(({ code }) => code !== "member_starting") ?? causes[0];
  const others = causes.filter((each) => each !== cause);
  if (cause === undefined || running.length >= quorum)
    return [explainStandstill(running, situation), ...causes];
  const outlook = describeOutlook(situation);
  return [{ ...addEffect(effect, cause), advice: `${cause.advice}; ${outlook}` }, ...others];
}

function isMajorityIntact(voters: readonly MemberFacts[]): boolean {
  return voters.filter(isIntact).length >= getQuorum(voters.length);
}

/** Says when a recovery becomes necessary. */
function describeOutlook({ voters, commands }: Situation): string {
  if (isMajorityIntact(voters))
    return "a majority still has its data, so you only need `quorate docs cluster/lost-quorum` if that data turns out to be unusable";
  const majority = `${getQuorum(voters.length)} of the ${plural(voters.length, "voter")}`;
  return `if you cannot bring back ${majority} with their data and addresses, ${commands.recover}`;
}

/** Says that no voter is known to serve, although those that cannot be asked may do so. */
function addDoubt(causes: readonly Finding[], { voters }: Situation): readonly Finding[] {
  const hidden = voters.filter(({ isHidden }) => isHidden).map(({ name }) => name);
  const cause = causes.find(({ machines }) => machines.some((name) => hidden.includes(name)));
  const { problem = describeMachines(hidden, "cannot be asked"), advice = "correct that first" } =
    cause ?? {};
  const doubt = createFinding(
    "quorum_unknown",
    `cannot tell whether the cluster has a quorum: ${problem}`,
    `${advice}; the members may still be taking writes`,
    hidden,
  );
  return [doubt, ...causes.filter((each) => each !== cause)];
}

/** Explains why no voter serves although enough of them run. */
function explainStandstill(running: readonly JudgedMember[], { commands }: Situation): Finding {
  const explain = (members: readonly JudgedMember[], predicate: string, advice: string): Finding => {
    const names = members.map(({ name }) => name);
    return createFinding(
      "no_quorum",
      `the cluster has no quorum: ${describeMachines(names, predicate)}`,
      advice,
      names,
    );
  };
  const waiting = running.filter(({ health }) => health === "no-quorum");
  if (waiting.length === 0)
    return explain(running, "is starting or being defragmented", `wait; if this lasts, ${CHECK_PEERS}`);
  // A member that works notices within seconds that it has no leader.
  const hung = waiting.filter(({ claim }) => claim !== "no-leader");
  if (hung.length === 0) return explain(waiting, "has no leader", `${CHECK_PEERS}; also ${CHECK_MACHINE}`);
  const advice = `${CHECK_MACHINE}, and then ${commands.forceRestart}; the data is still there, so the cluster needs no recovery`;
  return explain(hung, "is running, but not serving", advice);
}

function addVacancy(causes: readonly Finding[], situation: Situation): readonly Finding[] {
  const { members, voters, newcomers = [], absentees = [], size = 0 } = situation;
  const effect = `the cluster has ${voters.length} of its ${size} voters`;
  const joining = [...members.filter(({ isLearner }) => isLearner), ...newcomers];
  const names = joining.map(({ name }) => name);
  const missing = size - voters.length - joining.length;
  const cause = causes.find(({ machines }) => machines.some((name) => names.includes(name)));
  if (cause !== undefined && missing <= 0)
    return causes.map((each) => (each === cause ? addEffect(effect, each) : each));
  const obstacles = joining.flatMap(({ name, waitingFor }) =>
    waitingFor === undefined ? [] : [`${name} is waiting: ${waitingFor}`],
  );
  const lastWords = absentees.map(({ name, reason }) => `${name} does not answer, and last said: ${reason}`);
  const ifSlow =
    voters.length < members.length ? CHECK_LEARNER : "see `quorate docs troubleshoot/agent-errors`";
  const advice =
    missing > 0
      ? `start \`quorate join\` on ${plural(missing, "more machine")}, or shrink the cluster with \`quorate resize\``
      : `wait for ${names.join(", ")} to join; if this lasts, ${ifSlow}`;
  return [
    ...causes,
    createFinding("vacancy", [effect, ...obstacles, ...lastWords].join("; "), advice, names),
  ];
}
