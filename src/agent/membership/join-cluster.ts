/** Gets this machine added to a running cluster, to fill a vacancy or to replace a dead member. */

import type { InitialCluster } from "#discovery-api/client/registration/initial-cluster.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { Clock, Machine, MemberNetwork, OpenCluster } from "../machine.ts";
import { buildExistingCluster, type Newcomer } from "../rules/membership/decide-join.ts";
import type { Admission } from "../rules/membership/survey.ts";
import { getVacancyBackoffMs } from "../rules/membership/watch-learner.ts";
import type { JoinTarget } from "../rules/next-step.ts";
import { createWaitLog, type JoinLogger } from "../rules/wait-log.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { withConnection } from "../system/abort.ts";
import { createLearnerProbe } from "./call-back.ts";
import { checkLocalMachine, checkNoProxy, NewcomerChecks } from "./newcomer-checks.ts";
import { type JoinChecks, type JoinOutcome, poll, Replacement } from "./replacement.ts";

/** `new` and `existing` are values of `--initial-cluster-state`. */
export type MemberStart =
  | { readonly type: "new" | "existing"; readonly cluster: InitialCluster }
  | { readonly type: "full"; readonly reason: string; readonly cluster: InitialCluster };

/** The member starts after `limitMs`, even if a peer has not applied its addition. */
const AGREEMENT = { pauseMs: 200, limitMs: 10_000 };
/** Before a member change, the service gets this long to confirm the size. */
const CONFIRM_MS = 3000;
export const AS_PROXY = "--proxy is set, so this machine forwards requests to the reported members";
const IF_FULL =
  "to wait until a member needs replacing, set --discovery-fallback wait; to add a member, give it its own name and address and run `quorate resize` (see `quorate docs cluster/replace resize-the-cluster`)";

/** Restarts the join when a newer report has changed the token's size. */
class ResizedError extends Error {}

/**
 * Waits, without a time limit, until the cluster has added this machine or does not need it.
 * @param getTarget Returns the latest members and size. It must always return the same cluster.
 * @throws RefusedError, or the signal's reason.
 */
export async function joinCluster(
  context: AgentContext,
  getTarget: () => JoinTarget,
  logger: JoinLogger,
  signal: AbortSignal,
): Promise<MemberStart> {
  const { machine, token, askAgent } = context;
  const network = machine.openMembers(askAgent, signal);
  const clock = machine.clock(signal);
  const checks = new NewcomerChecks(context, network, signal);
  if (machine.policy.isProxy) {
    const wait = createWaitLog(logger, clock.now);
    const startProxy = async (): Promise<MemberStart> => {
      const members = listTargetMembers(getTarget());
      await checks.checkProxy(members);
      return { type: "full", reason: AS_PROXY, cluster: buildExistingCluster(members, token.name) };
    };
    return poll(clock, ({ message }) => wait(message), startProxy);
  }
  checkNoProxy(machine, getTarget().members);
  await checkLocalMachine(context, signal);
  const joinChecks: JoinChecks = {
    beforeStep: (seen, step) => checks.beforeStep(seen, step),
    afterFailedSurvey: () => checks.diagnose(listTargetMembers(getTarget())),
  };

  const join = async (): Promise<JoinOutcome> => {
    const { size } = getTarget();
    const sleep = async (ms: number): Promise<void> => {
      await clock.sleep(ms);
      if (getTarget().size !== size) throw new ResizedError();
    };
    const readSize = async (): Promise<number> => {
      await Promise.race([token.refresh(0), clock.sleep(CONFIRM_MS)]);
      return getTarget().size;
    };
    const cluster = openTarget(network, getTarget);
    const { clusterId } = getTarget();
    const probe = createLearnerProbe(context, clusterId, signal);
    const replacement = new Replacement(cluster, { now: clock.now, sleep }, logger, probe);
    const self = {
      ...toNewcomer(machine, size),
      stepBackMs: getVacancyBackoffMs(context.countUnpromoted(clusterId)),
    };
    try {
      return await withConnection(cluster, signal, () => replacement.join(self, readSize, joinChecks));
    } catch (error) {
      if (error instanceof ResizedError) return join();
      throw error;
    }
  };
  const outcome = await join();
  if (outcome.type === "full")
    return {
      type: "full",
      reason: `${outcome.reason}; ${IF_FULL}`,
      cluster: buildExistingCluster(outcome.members, token.name),
    };
  await awaitAgreement(network, outcome, clock);
  const self = { id: outcome.memberId, name: machine.contact.name };
  return { type: "existing", cluster: buildExistingCluster(outcome.members, token.name, self) };
}

/**
 * Returns the target's members without duplicates. After a recovery, a member may be listed twice, and the later entry
 * is the newer one.
 */
export function listTargetMembers({ members }: JoinTarget): readonly ReportedMember[] {
  const byId = new Map(members.map((each) => [each.id, each]));
  return [...byId.values()];
}

export function openTarget(network: MemberNetwork, getTarget: () => JoinTarget): OpenCluster {
  const listUrls = (): readonly string[] => [
    ...new Set(getTarget().members.flatMap(({ peerUrls }) => peerUrls)),
  ];
  const id = getTarget().clusterId;
  return network.openCluster({ id, peerUrls: listUrls(), listed: () => Promise.resolve(listUrls()) });
}

export function toNewcomer({ contact, policy }: Machine, size: number): Newcomer {
  const { name, peerUrls } = contact;
  return { name, peerUrls, size, replaceAfterMs: policy.replaceAfterMs, isSpare: policy.isSpare };
}

/**
 * Waits until the peers list the new member. A starting member fetches the member list from any one peer, and exits if
 * that peer has not applied the addition yet.
 */
async function awaitAgreement(
  network: MemberNetwork,
  { memberId, members }: Admission,
  clock: Clock,
): Promise<void> {
  const urls = members.filter(({ id }) => id !== memberId).flatMap(({ peerUrls }) => peerUrls);
  for (
    const untilMs = clock.now() + AGREEMENT.limitMs;
    clock.now() < untilMs;
    await clock.sleep(AGREEMENT.pauseMs)
  ) {
    const views = await network.readMemberLists(urls);
    if (views.every((view) => view.members.some(({ id }) => id === memberId))) return;
  }
}
