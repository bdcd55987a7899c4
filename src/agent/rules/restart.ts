/**
 * The rules of `quorate restart`: in which order the machines restart, when one may stop, and when it is back
 * (docs/internals/upkeep.md). Pure.
 */

import { formatQuotaShare, getQuotaShare } from "#discovery-api/health/check-space.ts";
import { listVoters, sharesUrl } from "#discovery-api/signed/members.ts";
import { type Problem, RefusedError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { isMajority } from "#lib/quorum.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { type ClusterStatus, findMembership } from "./health/cluster-status.ts";
import {
  assessServing,
  assessStop,
  type StopEvidence,
  type StopVerdict,
  VOTERS_MIN,
} from "./health/readiness.ts";
import {
  CHECKING_JOIN,
  isKeepingUp,
  isLearnerMachine,
  isServing,
  type MachineStatus,
  toMemberEvidence,
} from "./machine-status.ts";
import type { AnsweringMachine } from "./machine-survey.ts";

export interface RestartRequest {
  /** The name or the member ID of the only machine to restart. */
  readonly name?: string | undefined;
  /** Whether a machine may stop although the cluster could lose its quorum meanwhile. */
  readonly force: boolean;
}

/**
 * The kinds of machines, in the order in which they restart. A follower goes before the spares, because only a member
 * can show etcd's own error. The leader goes last, so that the leadership moves only once.
 */
const KINDS = ["down", "not serving", "follower", "spare", "leader"] as const;

export function classifyMachine(machine: MachineStatus, view: ClusterStatus): (typeof KINDS)[number] {
  if (machine.failure === undefined && findMembership(machine, view) === undefined) return "spare";
  if (isDown(machine)) return "down";
  if (!toMemberEvidence(machine).serves) return "not serving";
  return machine.member?.role === "leader" ? "leader" : "follower";
}

/** Returns a machine's place in the order. Lower numbers go first. */
export function rankMachine(machine: MachineStatus, view: ClusterStatus): number {
  return KINDS.indexOf(classifyMachine(machine, view));
}

/** A member that keeps failing runs for moments. It counts as down even then, so that the plan does not depend on timing. */
function isDown(machine: MachineStatus): boolean {
  return machine.member === undefined || toMemberEvidence(machine).hasFailed;
}

/**
 * Whether stopping the machine could cost the cluster anything. After a failure, a member votes as soon as its peer port
 * answers, which can be long before it serves. If it fails again, it no longer has to wait.
 */
export function needsTurn(machine: MachineStatus): boolean {
  return !isDown(machine) || machine.member?.cluster !== undefined;
}

/** Whether `--name` means this machine. */
export function hasName(machine: MachineStatus, name: string): boolean {
  return name === machine.name || name === machine.data?.memberId;
}

/**
 * Returns the machines to restart, in their order. It only rejects what cannot work, because each agent decides for
 * itself when it may stop.
 * @throws RefusedError not_restarted
 */
export function planRestart(
  view: ClusterStatus,
  { name, force }: RestartRequest,
): readonly AnsweringMachine[] {
  const present = view.machines.filter(({ data }) => data?.state !== "left");
  const planned = present
    .filter((machine) => name === undefined || hasName(machine, name))
    .toSorted((a, b) => rankMachine(a, view) - rankMachine(b, view));
  if (planned.length === 0)
    reject(`no machine with the name ${name} answers`, `choose from ${listNames(present)}`);
  if (present.some(({ attempts }) => attempts.length > 0))
    reject("a recovery or a restore is under way", "see `quorate status`");
  const risk = force ? undefined : findRisk(planned, view);
  if (risk !== undefined) reject(risk.problem, risk.advice);
  return planned;
}

/** Returns why the agents would never give these machines their turn. */
function findRisk(planned: readonly MachineStatus[], view: ClusterStatus): Problem | undefined {
  const { members, silent, serving } = view;
  const voters = listVoters(members).length;
  const hasFailedMember = planned.some((machine) => classifyMachine(machine, view) === "down");
  if (serving === undefined)
    return planned.some(needsTurn) && !hasFailedMember
      ? {
          problem: "no member serves, and restarting one that runs could delay the quorum's return",
          advice: "see `quorate status`; to restart them anyway, add --force",
        }
      : undefined;
  if (!planned.some((machine) => toMemberEvidence(machine).serves)) return undefined;
  if (voters < VOTERS_MIN && isAwaitingVoter(view))
    return { problem: `the cluster only has ${voters} of its ${view.size} voters`, advice: AWAIT_VOTER };
  if (voters < VOTERS_MIN)
    return {
      problem: `a cluster of ${plural(voters, "voter")} has no quorum while one of them restarts`,
      advice: "to accept that pause, add --force",
    };
  if (silent.length === 0) return undefined;
  return {
    problem: `there is no answer from ${silent.map(({ label }) => label).join(", ")}, so the cluster could lose its quorum`,
    advice: isAwaitingVoter(view)
      ? AWAIT_VOTER
      : "repair that first (see `quorate status`), or add --force to restart the other machines anyway",
  };
}

export const AWAIT_VOTER =
  "wait until `quorate status` shows that a new machine has become a voter, and run the command again";

/** Whether there is a vacancy or a replacement under way. A forced restart would then cause an outage that waiting avoids. */
export function isAwaitingVoter({ members, machines, serving, size = 0 }: ClusterStatus): boolean {
  // No machine can join during an alarm, and the restart may be what ends it, for example with a larger quota.
  const { alarms = [] } = serving ?? {};
  if (alarms.length > 0) return false;
  return listVoters(members).length < size || machines.some(({ activity }) => activity.leftMs !== undefined);
}

function reject(problem: string, advice: string | undefined): never {
  throw new RefusedError("not_restarted", `nothing was restarted: ${problem}`, { advice });
}

function listNames(machines: readonly MachineStatus[]): string {
  return machines.map(({ name }) => name).join(", ");
}

/**
 * Decides whether `evidence.own`, whose member runs, may stop now.
 * @param awaitedIndex As for `assessStop`.
 */
export function assessRestart(evidence: StopEvidence, force: boolean, awaitedIndex?: number): StopVerdict {
  // The machine calls itself "stopping" while it asks, which must only hold back the others.
  const own: MachineStatus = { ...evidence.own, activity: { type: "running" } };
  const answers = evidence.answers.map((each) =>
    each.machine === evidence.own ? { ...each, machine: own } : each,
  );
  const machines = answers.flatMap(({ machine }) => machine ?? []);
  // A member whose disk hangs may never finish stopping, and --force must get past it.
  const isStopping = (machine: MachineStatus): boolean =>
    machine.activity.type === "stopping" && (!force || isServing(machine.member));
  const paused = machines.find((machine) => isStopping(machine) || machine.isDefragmenting);
  if (paused !== undefined) {
    const action = paused.isDefragmenting ? "is defragmenting its database" : "is stopping";
    return { isReady: false, reason: `${paused.name} ${action}` };
  }
  if (force) return { isReady: true, reason: "the restart is forced" };
  if (toMemberEvidence(own).serves) return assessStop({ own, answers }, awaitedIndex);

  // A member that does not serve may still vote, and its own member list may be out of date.
  const serving = machines.filter((machine) => toMemberEvidence(machine).serves);
  const voters = listVoters(serving[0]?.member?.cluster?.members);
  const kept = voters.filter(({ id }) => serving.some(({ data }) => data?.memberId === id));
  return isMajority(kept.length, voters.length)
    ? { isReady: true, reason: `the others have a quorum without ${own.name}` }
    : { isReady: false, reason: `the quorum may depend on the vote of ${own.name}` };
}

/**
 * Finds a machine in a later survey. A restart changes its instance, and a new setting may change its name, its address
 * or its member.
 * @param known All machines of the earlier survey.
 */
export function findAgain(
  before: MachineStatus,
  known: readonly MachineStatus[],
  machines: readonly AnsweringMachine[],
): AnsweringMachine | undefined {
  const restarted = machines.filter(({ instance }) => !known.some((each) => each.instance === instance));
  const memberId = before.data?.memberId;
  return (
    machines.find(({ instance }) => instance === before.instance) ??
    restarted.find(({ data }) => memberId !== undefined && data?.memberId === memberId) ??
    restarted.find((machine) => sharesUrl(machine, before)) ??
    restarted.find(({ name }) => name === before.name)
  );
}

/** Returns why the command must not go on after this machine's restart, if there is a reason. */
export function findRestartFailure(before: MachineStatus, now: MachineStatus): Problem | undefined {
  const { name, failure, data, member, activity, warnings = [] } = now;
  if (failure !== undefined)
    return {
      problem: `${name} has failed: ${failure.problem}`,
      advice: "correct that, and run the command again",
    };
  if (toMemberEvidence(before).serves && data === undefined && activity.type === "waiting")
    return {
      problem: `${name} has come back without its member's data, and waits to join as a new member`,
      advice: "unless you meant that, correct ETCD_DATA_DIR there, and run the command again",
    };
  // Such a member looks healthy, but its first write raises the NOSPACE alarm for the whole cluster.
  if (before.member && getQuotaShare(before.member) < 1 && member && getQuotaShare(member) >= 1)
    return {
      problem: `the database of ${name} now uses ${formatQuotaShare(member)}, which blocks the cluster's writes`,
      advice: `raise ETCD_QUOTA_BACKEND_BYTES, which counts bytes, on every machine, and begin with \`quorate restart --name ${quoteForShell(name)}\``,
    };
  // A warning that the machine already had must not keep an urgent change from the other machines.
  const warning = warnings.find(({ problem }) => !before.warnings?.some((old) => old.problem === problem));
  return warning && { problem: `${name} runs, but ${warning.problem}`, advice: warning.advice };
}

/**
 * Returns what a restarted machine still has to do, as a sentence, or undefined if it is back.
 * @param wasDown Whether no member served before the first restart. A member then cannot serve until more of them run.
 */
export function findAbsence(
  before: MachineStatus,
  machine: MachineStatus,
  view: ClusterStatus,
  wasDown: boolean,
): string | undefined {
  const { name, activity, member } = machine;
  if (activity.type === "waiting") {
    const isSpare = findMembership(before, view) === undefined && !activity.reason?.startsWith(CHECKING_JOIN);
    return isSpare ? undefined : `${name} is waiting: ${activity.reason}`;
  }
  if (isLearnerMachine(machine) && isKeepingUp(machine)) return undefined;
  const awaitsQuorum = wasDown && view.serving === undefined && !isServing(member);
  if (awaitsQuorum && member?.cluster !== undefined) return undefined;
  const { isReady, reason } = assessServing(machine);
  return isReady ? undefined : reason;
}
