/** Collects the evidence for `watchLearner` from the voters, and from the learner's agent. */

import type { Member } from "#etcd/members/member.ts";
import { withScope } from "../abort.ts";
import type { AgentContext } from "../agent-context.ts";
import { listVoters, sharesUrl } from "../rules/membership/decide-join.ts";
import type { Survey } from "../rules/membership/survey.ts";
import type { VoterProbeResult } from "../rules/membership/watch-learner.ts";
import { callBack, requestCallBack } from "./call-back.ts";
import type { ProbeLearner } from "./replacement.ts";

/** Returns a function that probes a learner. That function throws only the signal's reason. */
export function createLearnerProbe(
  { machine, addresses, askAgent }: AgentContext,
  clusterId: string,
  signal: AbortSignal,
): ProbeLearner {
  return async (learner, seen) => {
    const request = { name: learner.name, peerUrls: learner.peerUrls, instance: machine.instance, clusterId };
    const voters = listVoters(seen).filter(({ id }) => seen.answering.has(id));
    const queryVoter = async (voter: Member, scope: AbortSignal): Promise<VoterProbeResult | undefined> => {
      const result = sharesUrl(voter, machine.contact)
        ? await callBack(machine, request, scope)
        : await requestCallBack(machine, addresses.withPort(voter), request, scope);
      return result && { voter: voter.name, failure: result.peerFailure };
    };
    const [answers, status] = await Promise.all([
      withScope(signal, (scope) => Promise.all(voters.map((voter) => queryVoter(voter, scope)))),
      askAgent(learner),
    ]);
    signal.throwIfAborted();
    const calls = answers.filter((answer) => answer !== undefined);
    // This machine answers at the address of a learner that it has swapped places with, so that learner only seems reachable.
    const isDisplaced = status === undefined && sharesUrl(learner, machine.contact);
    return {
      calls: calls.length > 0 ? calls : readProbes(learner, voters, seen),
      position: isDisplaced ? {} : status && (status.member ?? {}),
    };
  };
}

/**
 * Reads from the voters' metrics whether they have reached the learner. Every member probes its peers every four
 * seconds, and records the round-trip time once a probe has succeeded. This works without agents, but it takes longer,
 * and it does not show whether later probes have failed.
 * Source: etcd `server/etcdserver/api/rafthttp/probing_status.go`.
 */
function readProbes(
  learner: Member,
  voters: readonly Member[],
  { traffic }: Survey,
): readonly VoterProbeResult[] {
  return voters.flatMap(({ id, name }) => {
    const roundTrips = traffic.get(id)?.roundTripSeconds;
    if (roundTrips === undefined) return [];
    const hasReached = (roundTrips.get(learner.id) ?? 0) > 0;
    return { voter: name, failure: hasReached ? undefined : `${learner.peerUrls.join(",")} so far` };
  });
}
