/** Moves the leadership away from this machine's member if it is stuck, as rules/health/hand-over.ts decides. */

import { formatMemberLabel, listVoters } from "#discovery-api/signed/members.ts";
import { isExpectedError } from "#lib/errors.ts";
import { skipSilentAgents } from "../rules/agent-api.ts";
import { HandOverRule, mayBeStuckLeader } from "../rules/health/hand-over.ts";
import type { AgentContext } from "../state/agent-context.ts";

/** The pause between two rounds: normally, and while the member leads without serving. */
const ROUND_MS = { normal: 5000, alert: 1000 };

/**
 * Runs until the signal aborts, and rejects with its reason. It must never wait for the disk, which may be what hangs.
 * @param requestTransfer Asks this machine's member to make another voter the leader.
 */
export async function handOverWhenStuck(
  { machine, askAgent }: AgentContext,
  memberId: string,
  requestTransfer: (targetId: string) => Promise<void>,
  signal: AbortSignal,
): Promise<never> {
  const { logger } = machine;
  const clock = machine.clock(signal);
  const askOther = skipSilentAgents(askAgent, clock);
  const rule = new HandOverRule();
  let pauseMs = ROUND_MS.normal;
  for (;;) {
    await clock.sleep(pauseMs);
    const own = await askAgent({ id: memberId, peerUrls: machine.contact.peerUrls });
    if (own === undefined) continue;
    pauseMs = own.member?.role === "leader" && own.member.serves === false ? ROUND_MS.alert : ROUND_MS.normal;
    const voters = mayBeStuckLeader(own) ? listVoters(own.member?.cluster?.members) : [];
    const asked = voters
      .filter(({ id }) => id !== memberId)
      .map(async (member) => ({ member, status: await askOther(member) }));
    const successor = rule.decide(own, await Promise.all(asked), clock.now());
    signal.throwIfAborted();
    if (successor === undefined) continue;
    const to = formatMemberLabel(successor);
    try {
      await requestTransfer(successor.id);
      logger.warn({ to }, "handing over the leadership, because this member is stuck; check its disk");
    } catch (error) {
      signal.throwIfAborted();
      if (!isExpectedError(error)) throw error;
      logger.warn(
        { to, error },
        "cannot hand over the leadership of this stuck member; quorate keeps trying",
      );
    }
  }
}
