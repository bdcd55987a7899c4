/** Lets the leader's agent remove a learner that makes no progress, even if no other machine is waiting to join. */
import { EnvironmentError } from "#lib/errors.ts";
import type { MemberIdentity } from "#wire/etcd/member-connection.ts";
import { formatId } from "#wire/proto/member-id.ts";
import type { AgentContext } from "../agent-context.ts";
import { createLearnerProbe } from "../membership/probe-learner.ts";
import { Replacement } from "../membership/replacement.ts";
import { withConnection } from "../with-connection.ts";

const POLL_MS = 5000;

/**
 * Runs until the signal aborts. It only polls its own member until that member is the leader and lists a learner.
 * @throws RefusedError, or the signal's reason.
 */
export async function removeStalledLearners(
  context: AgentContext,
  { clusterId, memberId }: MemberIdentity,
  signal: AbortSignal,
): Promise<never> {
  const { machine, askAgent } = context;
  const clock = machine.clock(signal);
  const probe = createLearnerProbe(context, formatId(clusterId), signal);
  /** Waits for the next poll. Returns all members' peer URLs if this member leads and there is a learner to watch. */
  const awaitTurn = async (): Promise<readonly string[] | undefined> => {
    await clock.sleep(POLL_MS);
    const status = await askAgent({ id: memberId, peerUrls: machine.contact.peerUrls });
    const { role, cluster } = status?.member ?? {};
    const hasLearner = role === "leader" && cluster?.members.some(({ isLearner }) => isLearner) === true;
    return hasLearner ? cluster?.members.flatMap(({ peerUrls }) => peerUrls) : undefined;
  };
  for (;;) {
    const peerUrls = await awaitTurn();
    if (peerUrls === undefined) continue;
    const cluster = machine.openMembers(askAgent, signal).openCluster({ id: clusterId, peerUrls });
    const replacement = new Replacement(cluster, clock, machine.logger, probe);
    await withConnection(cluster, signal, async () => {
      do await replacement.removeStalledLearner(machine.policy.replaceAfterMs).catch(ignoreUnavailable);
      while ((await awaitTurn()) !== undefined);
    });
  }
}

function ignoreUnavailable(error: unknown): void {
  if (!(error instanceof EnvironmentError)) throw error;
}
