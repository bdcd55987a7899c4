/**
 * Stores a v3 registration in two writes. A complete token rejects the retry of a voting member that has received its
 * response, but a front end can die between the commit and that response. The first write therefore marks the
 * response as lost, which lets the member retry at another front end. The second write marks it as sent once it is on
 * its way.
 */
import type { Token } from "#discovery/rules/cluster.ts";
import {
  isCluster,
  markResponseLost,
  markResponseSent,
  type RegistrationPlan,
} from "#discovery/rules/cluster-rules.ts";
import { hashToken } from "#discovery/rules/hash-token.ts";
import type { Logger } from "#lib/log/logger.ts";
import type { Decide, Decision, Updated } from "../registry.ts";
import { isOutage } from "../store.ts";
import type { TokenWriter } from "./token-writer.ts";

/** Resolves after the first write. The parameters are those of `Registry.register`. */
export async function storeRegistration(
  writer: TokenWriter,
  logger: Logger,
  token: Token,
  decide: Decide<RegistrationPlan>,
  stopping: AbortSignal,
): Promise<Updated<RegistrationPlan>> {
  const { result, index } = await writer.update(token, (state, nextIndex) =>
    withResponseLost(decide(state, nextIndex)),
  );
  const { plan, needsCorrection } = result;
  // Skip the correction during shutdown, when a response can be lost without anybody reporting it.
  if (needsCorrection && !stopping.aborted) {
    writer.update(token, decideResponseSent(plan)).catch((error: unknown) => {
      if (isOutage(error)) return;
      const fields = { token: hashToken(token), id: plan.member.id, error };
      logger.warn("could not record whether a response was delivered", fields);
    });
  }
  return { result: plan, index };
}

/**
 * Marks the response as lost in a decision. The decision stays unchanged if it stores nothing, or if it registers a
 * proxy or a v2 founder, which may retry anyway.
 */
function withResponseLost(
  decision: Decision<RegistrationPlan>,
): Decision<{ plan: RegistrationPlan; needsCorrection: boolean }> {
  const { result: plan, states = [] } = decision;
  const { id, createdIndex } = plan.member;
  const lost = states.length === 0 ? undefined : markResponseLost(plan.cluster, id, createdIndex);
  const result = { plan, needsCorrection: lost !== undefined };
  return { ...decision, result, states: lost === undefined ? states : [lost] };
}

function decideResponseSent({ member }: RegistrationPlan): Decide<undefined> {
  return (state) => {
    const sent = isCluster(state) ? markResponseSent(state, member.id, member.createdIndex) : undefined;
    return { result: undefined, states: sent === undefined ? [] : [sent] };
  };
}
