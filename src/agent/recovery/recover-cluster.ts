/**
 * The operator's part in `quorate recover` and `quorate restore` (docs/internals/recovery.md): it finds and asks the
 * machines, shows the plan, hands it to the chosen machine, and watches. It stores nothing. The simulator runs it too.
 */

import { listVoters } from "#discovery-api/signed/members.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError, hasCode, isExpectedError, RefusedError, toProblem } from "#lib/errors.ts";
import { isMajority } from "#lib/quorum.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { findMachines, type MachineHints } from "../api/find-machines.ts";
import { NoAnswerError } from "../rules/agent-api.ts";
import { getAppliedPieces } from "../rules/backups/restore-target.ts";
import type { LeaseSummary } from "../rules/backups/restored-keys.ts";
import { ELECTION_MS, isAtNewAddress } from "../rules/choose-announcement.ts";
import { hasLeader } from "../rules/machine-status.ts";
import type { AnsweringMachine, MachineSurvey, SilentMember } from "../rules/machine-survey.ts";
import type { Attempt } from "../rules/recovery/attempt.ts";
import { chooseCarryover, findCarryoverProblem } from "../rules/recovery/carryover.ts";
import { createOrder, type FullPlan } from "../rules/recovery/confirm-plan.ts";
import { planRecovery, type RecoveryDecision } from "../rules/recovery/plan-recovery.ts";
import {
  formatCommand,
  formatExactCommand,
  getTarget,
  type RecoveryRequest,
} from "../rules/recovery/recovery-request.ts";
import { type FollowIo, followAttempt, followGrowth } from "./follow-attempt.ts";
import { formatPlan, formatSources, joinNames, listPlanWarnings } from "./format-plan.ts";

const POLL_MS = 500;
const LOST_TOKEN_ADVICE =
  "check the join URL; if the service has lost the token, add --size to create it again, or name the machines with --machine";

export interface RecoveryIo extends FollowIo {
  readonly readHints: () => Promise<MachineHints>;
  /** The local socket, and `--machine`. */
  readonly addresses: readonly string[];
  /** 32 random hex digits. */
  readonly attemptId: string;
  /** How long to keep asking while no machine has any data, or while a quorum is claimed that no majority confirms. */
  readonly waitMs: number;
  /** Resolves to whether the operator has typed this member's name. */
  readonly confirmGone: (member: SilentMember) => Promise<boolean>;
  /** Rejects unless the operator accepts the plan that was printed. */
  readonly confirmPlan: (plan: FullPlan) => Promise<void>;
  /** Called at the point from which the recovery continues even if this command is interrupted. */
  readonly onHandover: (machine: string) => void;
}

/** The command cannot go on until the operator has followed the advice. */
export class RecoveryBlockedError extends RefusedError {
  readonly decision: RecoveryDecision;

  constructor(decision: RecoveryDecision, problem: string, advice: string | undefined) {
    super("not_recovered", problem, { advice });
    this.decision = decision;
  }
}

/** Resolves once the cluster serves. @throws RefusedError not_recovered, EnvironmentError timeout, or the signal's reason. */
export async function recoverCluster(io: RecoveryIo, wanted: Omit<RecoveryRequest, "report">): Promise<void> {
  const { print, clock } = io;
  const { decision, survey, request, hints } = await planWhenSettled(io, wanted);
  const { machines } = survey;
  const missing = decision.silent.map(({ label }) => label);
  const typedCommand = formatCommand(request);
  const follow = async (
    chosen: AnsweringMachine,
    attempt: Pick<Attempt, "id" | "clusterId" | "command">,
  ): Promise<void> => {
    try {
      await followAttempt(io, chosen, attempt);
      await followGrowth(io, chosen, machines, missing);
    } catch (error) {
      throw attempt.command === typedCommand ? error : adviseExactCommand(error, attempt.command);
    }
  };
  if (decision.type === "healthy") return reportHealthy(io, decision.machine, machines);
  if (decision.type === "under-way") {
    const { attempt } = decision;
    const running = `${attempt.chosen.name} is already running \`quorate ${attempt.command}\``;
    if (typedCommand !== attempt.command && typedCommand !== attempt.typedCommand)
      throw new RecoveryBlockedError(decision, running, "wait until `quorate status` shows its result");
    print(`${running}, so this command only watches.`);
    const chosen = must(
      machines.find(({ driving }) => driving?.id === attempt.id),
      () => "an attempt under way has a driver",
    );
    io.onHandover(chosen.name);
    return follow(chosen, attempt);
  }

  const warnings = [
    ...(hints.error === undefined
      ? []
      : [`The discovery service could not say which machines there are: ${toProblem(hints.error).problem}.`]),
    ...listPlanWarnings(decision, survey, request, hints.report, clock.date()),
  ];
  const printBlock = (lines: readonly string[]): void => {
    if (lines.length > 0) for (const line of [...lines, ""]) print(line);
  };
  printBlock(formatSources(decision, survey, io.addresses, clock.date()));
  printBlock(warnings.map((warning) => `Warning: ${warning}`));
  if (decision.type === "no-answer" && hasCode(hints.error, "token_unknown"))
    throw new RecoveryBlockedError(decision, decision.problem, LOST_TOKEN_ADVICE);
  if (decision.type !== "plan") throw new RecoveryBlockedError(decision, decision.problem, decision.advice);
  const unkept = findCarryoverProblem(decision, request);
  if (unkept !== undefined) throw new RecoveryBlockedError(decision, unkept.problem, unkept.advice);
  const leases = await previewLeases(io, decision, request);
  printBlock(formatPlan(decision, request, clock.date(), leases));

  const gone = await confirmGone(io, decision, request);
  await io.confirmPlan(decision);
  const chosen = decision.source.machine;
  const order = createOrder(io.attemptId, decision, survey, { ...request, gone });
  io.onHandover(chosen.name);
  try {
    await io.network.connect(chosen.address, io.signal).recover(order);
  } catch (error) {
    if (!isExpectedError(error)) throw error;
    // If there was no response, the order may still have arrived. Go on, because the machine's status will show whether
    // it did.
    if (!(error instanceof NoAnswerError))
      throw new RefusedError("not_recovered", `${chosen.name} has rejected the plan: ${error.problem}`, {
        advice: error.advice ?? "repair that, and run the command again",
        cause: error,
      });
  }
  const clusterId = formatId(foundCluster(new Map([[chosen.name, chosen.peerUrls]]), order.id).id);
  return follow(chosen, { id: order.id, clusterId, command: formatExactCommand(order) });
}

/**
 * Has the chosen machine open the backup of a restore. That also finds a damaged backup, or a revision that has been
 * compacted, before the operator is asked. A recovery does not wait for this, because its cluster is down.
 * @returns undefined if the leases are unknown.
 */
async function previewLeases(
  { network, signal, print }: RecoveryIo,
  plan: FullPlan,
  request: RecoveryRequest,
): Promise<LeaseSummary | undefined> {
  const { machine, backup } = plan.source;
  const { time, origin } = request;
  if (time === undefined || backup === undefined) return undefined;
  print(`${machine.name} is opening the backup, to see its leases and users`);
  const { clusterId = "", memberId = "" } = machine.data ?? {};
  const present = chooseCarryover(plan, request) && { member: machine.member && { clusterId, memberId } };
  const state = { name: backup.name, origin, reach: getAppliedPieces(backup), present };
  try {
    return await network.connect(machine.address, signal).previewLeases(state);
  } catch (cause) {
    if (!isExpectedError(cause)) throw cause;
    // Anything else, such as a timeout, need not keep the restore itself from working.
    if (cause.code !== "backup_damaged" && cause.code !== "backup_missing") return undefined;
    throw new RefusedError("not_recovered", `no data was changed: ${cause.problem}`, {
      advice: cause.advice,
      cause,
    });
  }
}

/**
 * Adds the exact command to an error's advice. The attempt may have backed up the present state, so repeating the typed
 * command could restore the very state that the operator wants to undo.
 */
function adviseExactCommand(cause: unknown, command: string): unknown {
  if (!isExpectedError(cause)) return cause;
  const advice = `${cause.advice}; to repeat this restore, use \`quorate ${command}\` with your other flags, because a later backup may now hold the state that you want to undo`;
  const Kind = cause instanceof RefusedError ? RefusedError : EnvironmentError;
  return new Kind(cause.code, cause.problem, { advice, cause });
}

async function planWhenSettled(io: RecoveryIo, wanted: Omit<RecoveryRequest, "report">) {
  const { network, addresses, clock, signal } = io;
  const target = getTarget(wanted) ?? { time: "latest" };
  // A recovery usually takes a member's data, so it only waits for the pieces to be read if it is going to use them.
  let readsPieces = wanted.time !== undefined;
  for (const sinceMs = clock.now(); ; await clock.sleep(POLL_MS)) {
    const hints = await io.readHints();
    const query = { origin: wanted.origin, reusesListing: false, pieces: { target, readsPieces } };
    const survey = await findMachines({
      network,
      addresses,
      contacts: hints.contacts,
      query,
      date: clock.date,
      signal,
    });
    const { report } = hints;
    const request: RecoveryRequest = {
      ...wanted,
      report: report && {
        clusterId: report.clusterId,
        members: report.members,
        generation: report.generation,
        size: report.size,
        replaces: report.replaces,
      },
    };
    const decision = planRecovery(survey, request);
    if (clock.now() - sinceMs < chooseSettleMs(decision, survey, request, io.waitMs)) continue;
    if (readsPieces || decision.type !== "plan" || decision.source.backup?.reach === undefined)
      return { decision, survey, request, hints };
    readsPieces = true;
  }
}

/**
 * Returns how long to keep surveying before accepting this decision. A member notices that it has lost its quorum only
 * after an election timeout, and an ordinary election looks just like a lost quorum.
 */
function chooseSettleMs(
  decision: RecoveryDecision,
  { machines }: MachineSurvey,
  { time, from, size = 0 }: RecoveryRequest,
  waitMs: number,
): number {
  const hasMajority = (
    { data }: AnsweringMachine,
    counts: (machine: AnsweringMachine) => boolean,
  ): boolean => {
    const voters = listVoters(data?.members);
    const up = voters.filter(
      ({ id }) =>
        machines.some((each) => each.data?.memberId === id && counts(each)) ||
        decision.silent.some((each) => each.id === id && each.peer?.type === "member" && each.mayRun),
    );
    return isMajority(up.length, voters.length);
  };
  if (decision.type === "healthy")
    return hasMajority(decision.machine, ({ member }) => hasLeader(member))
      ? 0
      : Math.max(waitMs, ELECTION_MS);
  if (decision.type === "unknown-health") return ELECTION_MS;
  // Machines that have just started need a moment to announce themselves.
  if (decision.type === "no-answer" || (decision.type === "no-source" && decision.sources.length === 0))
    return waitMs;
  if (decision.type !== "plan" || time !== undefined || from !== undefined) return 0;
  // After the token was lost, a machine that has not announced itself yet may have newer data than the backup.
  if (decision.source.backup !== undefined && machines.length < size) return Math.max(waitMs, ELECTION_MS);
  const mayVote = (machine: AnsweringMachine): boolean =>
    (machine.member !== undefined || machine.activity.type === "starting") && !isAtNewAddress(machine);
  return hasMajority(decision.source.machine, mayVote) ? ELECTION_MS : 0;
}

async function reportHealthy(
  io: RecoveryIo,
  machine: AnsweringMachine,
  machines: readonly AnsweringMachine[],
): Promise<void> {
  const { name, data, lineage, size = 0 } = machine;
  io.print(
    `Nothing to recover: ${name} has a quorum in cluster ${data?.clusterId}. See \`quorate status\`, or go back to a backup with \`quorate restore\`.`,
  );
  const voters = listVoters(data?.members);
  // An earlier command may have been interrupted while the machines were joining.
  if (lineage?.clusterId === data?.clusterId && voters.length < size)
    await followGrowth(io, machine, machines, []);
}

/**
 * Has the operator confirm each silent voter by name, and returns all members that are declared gone. `--yes` never
 * skips this, because only the operator can know that a silent machine is switched off.
 */
async function confirmGone(
  io: RecoveryIo,
  plan: FullPlan,
  request: RecoveryRequest,
): Promise<readonly string[]> {
  const names = plan.unconfirmed.map(({ label }) => label);
  // A name that matches no silent member is probably a typo, so the advice does not repeat it.
  const declared = request.gone.filter((name) =>
    plan.silent.some(({ id, label }) => name === id || name === label),
  );
  const complete = [...declared, ...names].toSorted();
  for (const member of plan.unconfirmed) {
    if (await io.confirmGone(member)) continue;
    throw new RecoveryBlockedError(
      plan,
      `${joinNames(names)} did not answer, and could go on as a second cluster`,
      `bring them back, or make sure that they are switched off and add --gone ${quoteForShell(complete.join(","))}`,
    );
  }
  return [...request.gone, ...names];
}
