/** Asks every member's agent whether one more machine may stop. */

import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { getOwnCluster } from "../rules/health/cluster-status.ts";
import { assessStop, type Readiness, type StopEvidence } from "../rules/health/readiness.ts";
import type { MachineStatus } from "../rules/machine-status.ts";
import type { LocalState } from "../state/local-state.ts";
import { withScope } from "../system/abort.ts";

/** An agent that takes longer counts as silent, because the other responses would go stale while we wait. */
const RESPONSE_TIMEOUT_MS = 2000;
/**
 * The pauses in which a lagging voter must apply the entries that another voter had already applied. The first is short,
 * because under load some voter is always a moment behind.
 */
const CATCH_UP_PAUSES_MS = [50, 450];

/**
 * Decides whether one more machine may stop. If a voter is only lagging, it waits briefly and asks again.
 * @param assess The rule that decides.
 * @throws the signal's reason.
 */
export async function checkStop(
  local: LocalState,
  signal: AbortSignal,
  assess = assessStop,
): Promise<Readiness> {
  let verdict = assess(await queryMembers(local, signal));
  for (const pauseMs of CATCH_UP_PAUSES_MS) {
    if (verdict.awaitedIndex === undefined) break;
    await local.machine.clock(signal).sleep(pauseMs);
    verdict = assess(await queryMembers(local, signal), verdict.awaitedIndex);
  }
  return verdict;
}

async function queryMembers(local: LocalState, signal: AbortSignal): Promise<StopEvidence> {
  const own = await local.readStatus();
  const isMember = own.data?.state === "intact";
  // A spare has no member list of its own, so it takes the machines to ask from the report.
  const members = (isMember ? getOwnCluster(own) : local.token.report)?.members ?? [];
  const queryAgent = (member: ReportedMember): Promise<MachineStatus | undefined> =>
    member.id === own.data?.memberId ? Promise.resolve(own) : local.askOtherAgent(member);
  return withScope(signal, async (scope) => {
    const { sleep } = local.machine.clock(scope);
    const timeout = sleep(RESPONSE_TIMEOUT_MS).then(
      () => undefined,
      () => undefined,
    );
    const answers = await Promise.all(
      members.map(async (member) => ({ member, machine: await Promise.race([queryAgent(member), timeout]) })),
    );
    return { own, answers };
  });
}
