/**
 * Steps 3 and 4 of a recovery or a restore (docs/internals/recovery.md). The operator's command plans once, and the chosen
 * machine plans again before and after it freezes the others. Pure.
 */

import { listVoters } from "#discovery-api/signed/members.ts";
import type { Problem } from "#lib/errors.ts";
import { formatHumanBytes } from "#lib/go/human-bytes.ts";
import { isMajority } from "#lib/quorum.ts";
import { REPORTED_GENERATION_MAX, toGeneration } from "../lineage.ts";
import { hasLeader } from "../machine-status.ts";
import type { AnsweringMachine, MachineSurvey, SilentMember } from "../machine-survey.ts";
import type { Attempt } from "./attempt.ts";
import { checkJoins, findDataMismatch, findWeakStart, type PlannedJoin } from "./check-joins.ts";
import { chooseSource, describeConflict, findRival, type RecoveryCommand } from "./choose-source.ts";
import {
  identifyMember,
  type KnownCluster,
  listKnownClusters,
  listOpenAttempts,
  uniqueBy,
} from "./known-clusters.ts";
import type { RecoveryOrder, RecoveryRequest } from "./recovery-request.ts";
import {
  findShortage,
  isBeingServed,
  isComplete,
  listBackupSources,
  listDataSources,
  type RecoverySource,
} from "./recovery-source.ts";

/**
 * Limits how far other machines can raise the generation above REPORTED_GENERATION_MAX, or above the chosen machine's
 * own generation if that is higher.
 */
const GENERATIONS_AHEAD_MAX = 20;

export interface RecoveryPlan {
  readonly type: "plan";
  readonly source: RecoverySource;
  /** Whether a majority's logs prove that every acknowledged write survives. */
  readonly isLossless: boolean;
  /** Whether the chosen machine first stores its present data as a backup. */
  readonly backsUp: boolean;
  readonly generation: number;
  readonly size: number;
  /**
   * The other machines. One that could not join is only here if the cluster gets its full size without it, or if its
   * repair is deferred.
   */
  readonly joins: readonly PlannedJoin[];
  /** The silent voters that the operator must still declare gone. The plan must not run while there are any. */
  readonly unconfirmed: readonly SilentMember[];
}

/** A reason why there is no plan. Its advice tells the operator how to proceed. */
export type RecoveryObstacle = Problem &
  (
    | {
        readonly type:
          | "no-answer"
          | "unknown-health"
          | "unknown-size"
          | "no-room"
          | "unfit"
          | "still-running";
      }
    | { readonly type: "no-source" | "conflict"; readonly commands: readonly RecoveryCommand[] }
  );

type Verdict =
  | RecoveryPlan
  | RecoveryObstacle
  | { readonly type: "healthy"; readonly machine: AnsweringMachine }
  | { readonly type: "under-way"; readonly attempt: Attempt };

/** The facts are shown to the operator whatever the verdict is. */
interface Facts {
  readonly clusters: readonly KnownCluster[];
  readonly sources: readonly RecoverySource[];
  readonly silent: readonly SilentMember[];
}

export type RecoveryDecision = Verdict & Facts;

/**
 * Plans a recovery or a restore, or explains why there is no plan.
 * @param order Set when the chosen machine checks a plan that the operator has accepted.
 */
export function planRecovery(
  survey: MachineSurvey,
  request: RecoveryRequest,
  order?: Pick<RecoveryOrder, "id" | "source">,
): RecoveryDecision {
  const machines = survey.machines.map((machine) => ({
    ...machine,
    attempts: machine.attempts.filter(({ id }) => id !== order?.id),
  }));
  const stored = listDataSources(machines);
  const sources = [...stored, ...listBackupSources(machines)];
  // A foreign cluster's backups are not part of this cluster's history, and that cluster must never be fenced.
  const isForeign = request.origin?.keys !== undefined;
  const clusters = listKnownClusters(
    { ...survey, machines: isForeign ? machines.map((each) => ({ ...each, backups: undefined })) : machines },
    isForeign ? stored : sources,
    request.report,
  );
  const silent = uniqueBy(
    clusters.flatMap((cluster) => cluster.silent),
    identifyMember,
  );
  const facts = { clusters, sources, silent };
  return { ...facts, ...decideRecovery(machines, facts, request, order) };
}

function decideRecovery(
  machines: readonly AnsweringMachine[],
  facts: Facts,
  request: RecoveryRequest,
  order: Pick<RecoveryOrder, "source"> | undefined,
): Verdict {
  const { clusters, sources } = facts;
  const attempts = listOpenAttempts(machines);
  const attempt = attempts.find(({ id }) => machines.some(({ driving }) => driving?.id === id));
  if (attempt !== undefined && order === undefined) return { type: "under-way", attempt };

  const reportedId = request.report?.clusterId;
  const choice = chooseSource(request, { machines, clusters, sources, accepted: order?.source, reportedId });
  const chosen = choice.type === "source" ? choice.source : undefined;
  // With an open attempt, plan a recovery even if the others still have a quorum. Only a new cluster can unfreeze a
  // machine whose attempt has lost its driver.
  const mayBeHealthy = request.time === undefined && attempts.length === 0;
  const quorum = mayBeHealthy ? checkQuorum(machines, facts, request, chosen) : undefined;
  const stop = quorum ?? checkPeerPorts(clusters, request);
  if (stop !== undefined) return stop;
  if (machines.length === 0)
    return {
      type: "no-answer",
      problem: "no agent has answered",
      advice:
        "start `quorate join` on the machines; if it runs, give their current addresses to --machine, or run this command on one of them",
    };
  if (choice.type !== "source") return choice;

  const { source } = choice;
  const { machine } = source;
  const shortage = findShortage(machine, source.bytes);
  if (shortage !== undefined)
    return {
      type: "no-room",
      problem: `${machine.name} needs ${formatHumanBytes(shortage.requiredBytes)} of free space to build the new cluster, but has ${formatHumanBytes(shortage.freeBytes)}`,
      advice: `free that space on the disk of its ${shortage.folder}, or enlarge the disk, and run the command again`,
    };
  const size = chooseSize(source, machines, request);
  if (size === undefined)
    return {
      type: "unknown-size",
      problem: "neither the token nor any machine knows how many members the cluster should have",
      advice: "add --size with that number",
    };
  const joins = checkJoins(source, facts, machines);
  const unfit = checkFitness(machine, machines, joins, size);
  if (unfit !== undefined) return unfit;
  const unconfirmed = clusters
    .flatMap(({ decisive }) => decisive)
    .filter((member) => !isDeclaredGone(member, request));
  return {
    type: "plan",
    source,
    isLossless: isLossless(source, clusters, machines),
    backsUp:
      request.time !== undefined &&
      !request.skipsBackup &&
      machine.takesBackups &&
      machine.data?.state === "intact",
    generation: Math.min(chooseGeneration(machines, facts, request), getGenerationLimit(source, sources)),
    size,
    joins,
    unconfirmed: uniqueBy(unconfirmed, ({ label }) => label),
  };
}

/** Stops the plan if the chosen machine could not start the cluster, or if a machine that it needs could not join. */
function checkFitness(
  chosen: AnsweringMachine,
  machines: readonly AnsweringMachine[],
  joins: readonly PlannedJoin[],
  size: number,
): RecoveryObstacle | undefined {
  const adviseRepair = (name: string, { advice = "repair that" }: Problem): string =>
    `on ${name}, ${advice}; restart \`quorate join\` there if you have changed its program or settings, and run the command again`;
  const isFullSize = 1 + joins.filter(({ obstacle }) => obstacle === undefined).length >= size;
  // If the chosen machine's etcd fits neither the others' data nor its own, it is the one that has the wrong version.
  const mayBeWrong = !isFullSize && joins.some(({ isDeferred }) => isDeferred);
  const own =
    chosen.obstacle ?? findWeakStart(chosen, machines) ?? (mayBeWrong ? findDataMismatch(chosen) : undefined);
  if (own !== undefined)
    return {
      type: "unfit",
      problem: `${chosen.name} could not start the new cluster: ${own.problem}`,
      advice: adviseRepair(chosen.name, own),
    };
  // Stopping the agent is no way around a deferred repair: only a recovery in which it takes part fences its cluster.
  const unable = joins.filter(({ obstacle, isDeferred }) => obstacle !== undefined && !isDeferred);
  const [first] = unable;
  if (first?.obstacle === undefined || isFullSize) return undefined;
  const others = unable.slice(1).map(({ name }) => name);
  const more = others.length === 0 ? "" : ` (nor could ${others.join(" or ")})`;
  return {
    type: "unfit",
    problem: `${first.name} could not join a new cluster on ${chosen.name}${more}: ${first.obstacle.problem}`,
    advice: `${adviseRepair(first.name, first.obstacle)}; to go on without ${first.name}, stop \`quorate join\` there instead`,
  };
}

/** `recover` stops if a member has a quorum, unless `--from` asks for other data than the cluster is serving. */
function checkQuorum(
  machines: readonly AnsweringMachine[],
  { clusters }: Facts,
  { from }: RecoveryRequest,
  chosen: RecoverySource | undefined,
): Verdict | undefined {
  const served = clusters.flatMap(({ sources }) => sources.find(isBeingServed) ?? []);
  const [first] = served;
  if (first === undefined) return from === undefined ? checkHealthIsKnown(machines) : undefined;
  const isLive = clusters.some(({ clusterId, state }) => clusterId === first.clusterId && state === "live");
  const isSplit = served.length > 1 || !isLive;
  if (!isSplit) {
    const isWanted = from === undefined || (chosen !== undefined && isBeingServed(chosen));
    return isWanted ? { type: "healthy", machine: first.machine } : undefined;
  }
  if (from !== undefined) return undefined;
  const others = clusters.filter(({ state, sources }) => state === "live" && !sources.some(isBeingServed));
  const choices = [...served, ...others.flatMap(({ sources }) => sources.slice(0, 1))];
  return describeConflict("the cluster has split, and only one side's data can be kept", choices, machines);
}

/**
 * Blocks the recovery if a majority of the members is running but an agent cannot query its member, because the cluster
 * may well be serving. The same goes for a stuck member that says it has a leader.
 */
function checkHealthIsKnown(machines: readonly AnsweringMachine[]): RecoveryObstacle | undefined {
  const running = machines.filter(({ member }) => member !== undefined);
  for (const { name, member, data } of running) {
    if (hasLeader(member))
      return {
        type: "unknown-health",
        problem: `${name} says that its cluster has a leader, but it answers no reads`,
        advice: `check the disk of ${name}, and restart \`quorate join\` there; to recover anyway, choose the data with --from`,
      };
    const voters = listVoters(data?.members);
    const up = voters.filter(({ id }) => running.some((each) => each.data?.memberId === id));
    if (member?.role !== "unknown" || !isMajority(up.length, voters.length)) continue;
    return {
      type: "unknown-health",
      problem: `a majority of the members runs, and ${name} cannot tell whether they have a quorum: ${member.fault?.problem ?? "its member does not say"}`,
      advice: `${member.fault?.advice ?? "see its log"}; to recover anyway, choose the data with --from`,
    };
  }
  return undefined;
}

function checkPeerPorts(
  clusters: readonly KnownCluster[],
  request: RecoveryRequest,
): RecoveryObstacle | undefined {
  const running = clusters
    .flatMap(({ silent, decisive }) => [
      ...decisive,
      ...silent.filter((member) => isDeclaredGone(member, request)),
    ])
    .filter(({ mayRun }) => mayRun);
  if (running.length === 0) return undefined;
  const names = [...new Set(running.map(({ label }) => label))].toSorted().join(", ");
  const isRejected = running.some(({ agent }) => agent?.type === "certificate");
  return {
    type: "still-running",
    problem: `the cluster may still be serving, because the peer port of ${names} answers although the agent does not`,
    advice: isRejected
      ? "a certificate is rejected, so renew any that has expired, and give this command one from the peer CA with --peer-cacert, --peer-cert and --peer-key"
      : "restart `quorate join` there, or open the agent's port, or stop whatever listens on that peer port",
  };
}

function isDeclaredGone({ id, label }: SilentMember, { gone }: RecoveryRequest): boolean {
  return gone.includes(label) || gone.includes(id);
}

function isLossless(
  source: RecoverySource,
  clusters: readonly KnownCluster[],
  machines: readonly AnsweringMachine[],
): boolean {
  const own = clusters.find(({ clusterId }) => clusterId === source.clusterId);
  if (own?.state !== "live") return false;
  // A replaced cluster has acknowledged writes of its own if it was wrongly declared gone.
  const mayHaveWrites = (other: KnownCluster): boolean =>
    other.state === "live" ||
    other.sources.some(isBeingServed) ||
    findRival(other, own, machines) !== undefined;
  return isComplete(source, own.sources) && !clusters.some((other) => other !== own && mayHaveWrites(other));
}

/**
 * Chooses the new cluster's size. A current report wins over the machine's own size, because the command has just read
 * the report, whereas the machine may not have heard of a resize yet. The other machines come last. They are needed if
 * the chosen one went down before it had read its first report.
 */
function chooseSize(
  { clusterId, machine }: RecoverySource,
  machines: readonly AnsweringMachine[],
  { size, report }: RecoveryRequest,
): number | undefined {
  const isCurrent = report?.clusterId === (machine.lineage?.clusterId ?? clusterId);
  const known = machines.flatMap((each) => each.size ?? []);
  const largest = known.length === 0 ? undefined : Math.max(...known);
  return size ?? (isCurrent ? report.size : (machine.size ?? report?.size ?? largest));
}

function chooseGeneration(
  machines: readonly AnsweringMachine[],
  { clusters, sources }: Facts,
  { report }: RecoveryRequest,
): number {
  // Include damaged backups. They cannot be restored, but their names still prove that clients have seen their
  // revisions.
  const backups = machines.flatMap((machine) => machine.backups?.found ?? []);
  const known = [
    Math.min(report?.generation ?? 1, REPORTED_GENERATION_MAX),
    ...machines.map(({ attemptedGeneration }) => attemptedGeneration),
    ...clusters.map(({ generation }) => generation),
    ...[...clusters, ...sources, ...backups].map(({ revision }) => toGeneration(revision)),
  ];
  return Math.max(...new Set(known)) + 1;
}

/**
 * Returns the highest generation that the plan may use. Anybody with the secret can pose as a machine, and one forged
 * response must not use up the generations of all later recoveries.
 */
function getGenerationLimit(chosen: RecoverySource, sources: readonly RecoverySource[]): number {
  const own = sources.filter(({ machine, data }) => machine === chosen.machine && data !== undefined);
  const proven = [chosen, ...own].map(({ revision }) => toGeneration(revision));
  return (
    Math.max(REPORTED_GENERATION_MAX, chosen.machine.attemptedGeneration, ...proven) +
    GENERATIONS_AHEAD_MAX +
    1
  );
}
