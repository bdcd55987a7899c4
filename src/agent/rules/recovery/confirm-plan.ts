/** Turns a plan into the chosen machine's order, and checks there that the plan still holds. Pure. */

import { EMPTY_LOG } from "#etcd-api/peers/log-position.ts";
import { RefusedError } from "#lib/errors.ts";
import { createSupersededError } from "../agent-state.ts";
import { getAppliedPieces } from "../backups/restore-target.ts";
import { listAgentAddresses, toContact } from "../contact.ts";
import { type Lineage, toGeneration } from "../lineage.ts";
import type { ClusterMembers } from "../machine-status.ts";
import type { MachineSurvey } from "../machine-survey.ts";
import { isHigher } from "./attempt.ts";
import { chooseCarryover } from "./carryover.ts";
import { listLeftIds } from "./check-joins.ts";
import { listOpenAttempts } from "./known-clusters.ts";
import { planRecovery, type RecoveryDecision } from "./plan-recovery.ts";
import type { RecoveryOrder, RecoveryRequest } from "./recovery-request.ts";
import { identifySource, isSameSource } from "./recovery-source.ts";

/**
 * A lineage keeps at most this many replaced clusters, and this many IDs of members that have left. The oldest are
 * dropped first.
 */
const REPLACED_MAX = 64;
const LEFT_MAX = 128;

export type FullPlan = Extract<RecoveryDecision, { type: "plan" }>;

/** Converts an accepted plan to the order for the chosen machine. @param id 32 random hex digits. */
export function createOrder(
  id: string,
  plan: FullPlan,
  { machines }: MachineSurvey,
  request: RecoveryRequest,
): RecoveryOrder {
  return {
    id,
    generation: plan.generation,
    request: { ...request, size: plan.size },
    source: identifySource(plan.source),
    backupTime: request.time === undefined ? undefined : plan.source.backup?.time,
    reach: plan.source.backup && getAppliedPieces(plan.source.backup),
    carryover: chooseCarryover(plan, request),
    isLossless: plan.isLossless,
    replaces: plan.clusters.map(({ clusterId }) => clusterId),
    machines: machines.map((machine) => ({ ...toContact(machine), instance: machine.instance })),
  };
}

/** Plans again with new answers. @throws RefusedError not_recovered or attempt_superseded, unless the order still holds. */
export function confirmPlan(order: RecoveryOrder, survey: MachineSurvey): FullPlan {
  const { machines, failures } = survey;
  if (listOpenAttempts(machines).some((other) => isHigher(other, order))) throw createSupersededError();
  for (const expected of order.machines) {
    if (machines.some(({ instance }) => instance === expected.instance)) continue;
    const [failure] = listAgentAddresses(expected).flatMap((address) => failures.get(address) ?? []);
    if (failure === undefined) reject(`${expected.name} has restarted`);
    throw new RefusedError(
      "not_recovered",
      `the chosen machine cannot reach the agent of ${expected.name}: ${failure.text}`,
      {
        advice: `let the machines reach each other's agent port, or stop \`quorate join\` on ${expected.name}, and run the command again`,
      },
    );
  }

  const plan = planRecovery(survey, order.request, order);
  if (plan.type === "healthy" || plan.type === "under-way") reject("the cluster has a quorum again");
  // A machine's trial start can only run once its member has stopped, so this is news, but no change of the plan.
  if (plan.type === "unfit") throw new RefusedError("not_recovered", plan.problem, { advice: plan.advice });
  // This machine may reach a machine that the operator's command cannot. Say so, because running the command from the
  // same place would only produce the same plan again.
  const unseen = machines.find(
    (machine) => !order.machines.some(({ instance }) => instance === machine.instance),
  );
  const advice = unseen && `run the command again, on a machine that reaches ${unseen.name}`;
  if (plan.type !== "plan") reject(plan.problem, advice ?? plan.advice);
  const change = describeChange(order, plan);
  if (change !== undefined) reject(change, advice);
  return plan;
}

function describeChange(
  order: RecoveryOrder,
  { source, unconfirmed, isLossless, clusters }: FullPlan,
): string | undefined {
  if (!isSameSource(source, order.source)) return `${source.machine.name} has better data`;
  if (unconfirmed[0] !== undefined) return `${unconfirmed[0].label} does not answer`;
  if (order.isLossless && !isLossless) return "writes may now be lost";
  for (const { clusterId, generation, revision } of clusters.filter(({ state }) => state === "live")) {
    if (!order.replaces.includes(clusterId) || generation >= order.generation)
      return "another recovery has begun meanwhile";
    if (toGeneration(revision) >= order.generation) return "the cluster's revision is higher than it seemed";
  }
  return undefined;
}

/**
 * Builds the lineage that the chosen machine commits.
 * @param founded The new cluster. Its `leftIds` are those that its own data records.
 * @param acceptedIds The clusters that the operator's plan has named.
 */
export function createLineage(
  plan: FullPlan,
  survey: MachineSurvey,
  founded: ClusterMembers & Pick<Lineage, "generation" | "leftIds">,
  acceptedIds: readonly string[] = [],
): Lineage {
  const { clusters, size } = plan;
  const leftIds = listLeftIds(plan, survey, founded.leftIds);
  const replaces = clusters
    .toSorted(
      (a, b) => Number(a.state === "live") - Number(b.state === "live") || a.generation - b.generation,
    )
    .map(({ clusterId, generation, contacts, lastEntry, revision, isFinal }) => ({
      clusterId,
      generation,
      contacts,
      lastEntry,
      revision,
      isFinal,
    }));
  // A cluster in the operator's plan must be fenced even if it is missing from this one. The only machine that knew of
  // it may have followed another cluster since.
  const forgotten = acceptedIds
    .filter((id) => !clusters.some(({ clusterId }) => clusterId === id))
    .map((clusterId) => ({
      clusterId,
      generation: 1,
      contacts: [],
      lastEntry: EMPTY_LOG,
      revision: 0,
      isFinal: false,
    }));
  return {
    ...founded,
    size,
    replaces: [...forgotten, ...replaces].slice(-REPLACED_MAX),
    leftIds: leftIds.slice(-LEFT_MAX),
  };
}

function reject(reason: string, advice = "run the command again to see the new plan"): never {
  throw new RefusedError("not_recovered", `the plan has changed, because ${reason}`, { advice });
}
