/**
 * Both sides of the call-back check, which finds out whether the other machines can reach a newcomer or its learner.
 */

import { listVoters, sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { EnvironmentError, isExpectedError } from "#lib/errors.ts";
import type { AgentNetwork, Machine } from "../machine.ts";
import { type CallBackRequest, type CallBackResult, NoAnswerError } from "../rules/agent-api.ts";
import { type Contact, listAgentAddresses, toContact } from "../rules/contact.ts";
import type { MachineStatus } from "../rules/machine-status.ts";
import type { Survey } from "../rules/membership/survey.ts";
import type { VoterProbeResult } from "../rules/membership/watch-learner.ts";
import type { AgentContext } from "../state/agent-context.ts";
import { withScope } from "../system/abort.ts";
import type { ProbeLearner } from "./replacement.ts";

/** The maximum number of machines to ask, and of addresses to call for one machine. */
const CALLS_MAX = 8;
/** An agent that takes longer than this to respond counts as silent. */
const RESPONSE_TIMEOUT_MS = 6000;

/** Implements `AgentApi.callBack`. */
export async function callBack(
  machine: Machine,
  caller: CallBackRequest,
  signal: AbortSignal,
): Promise<CallBackResult> {
  const { agents } = machine;
  const { clusterId } = caller;
  if (clusterId !== undefined)
    return {
      peerFailure: await callEach(caller.peerUrls, (url) => callLearner(machine, url, clusterId, signal)),
    };
  const callPeerPort = async (url: string): Promise<string | undefined> => {
    const answer = await agents.probePeer(url, signal);
    // The caller's member is not running yet and its agent holds the peer port, so a response from a program that is
    // not a member means success.
    if (answer.type === "foreign" || answer.type === "listening") return undefined;
    return answer.type === "member" || answer.type === "certificate" ? "another member answers" : answer.text;
  };
  const [peerFailure, agentFailure] = await Promise.all([
    callEach(caller.peerUrls, callPeerPort),
    callAgent(agents, caller, signal),
  ]);
  return { peerFailure, agentFailure };
}

/**
 * Calls a learner's peer URL. Returns undefined if a member of the cluster responds there, or else the reason for the
 * failure.
 */
async function callLearner(
  machine: Machine,
  url: string,
  clusterId: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  // Also call with the member's own certificate: etcd checks a caller's address against its certificate, and only the
  // member's certificate lists all of this machine's addresses.
  const asMember = machine.openMembers(() => Promise.resolve(undefined), signal);
  const [views, answer] = await Promise.all([
    asMember.readMemberLists([url]),
    machine.agents.probePeer(url, signal),
  ]);
  if (views.some((view) => view.clusterId === clusterId)) return undefined;
  if (answer.type === "member") return answer.clusterId === clusterId ? undefined : "another cluster answers";
  return answer.type === "listening" ? "no response" : answer.text;
}

/**
 * Calls a machine's agent. Returns undefined if it responds, or else the reason why it cannot be reached.
 * @param onStatus Receives the agent's status.
 */
export function callAgent(
  agents: AgentNetwork,
  contact: Contact & { readonly instance?: string },
  signal: AbortSignal,
  onStatus?: (status: MachineStatus) => void,
): Promise<string | undefined> {
  return callEach(listAgentAddresses(contact), async (address) => {
    try {
      const status = await agents.connect(address, signal).status();
      const { instance, name } = status;
      onStatus?.(status);
      return instance === (contact.instance ?? instance) ? undefined : `the agent of ${name} answers`;
    } catch (error) {
      if (!isExpectedError(error)) throw error;
      return error instanceof NoAnswerError ? error.failure.text : error.message;
    }
  });
}

/** Calls every address. Returns undefined if at least one works, or else a description of all the failures. */
async function callEach(
  addresses: readonly string[],
  call: (address: string) => Promise<string | undefined>,
): Promise<string | undefined> {
  const failures = await Promise.all(addresses.slice(0, CALLS_MAX).map(call));
  if (failures.length === 0 || failures.includes(undefined)) return undefined;
  return failures.map((failure, at) => `${addresses[at]} (${failure})`).join(" or ");
}

/**
 * Asks the other machines to call this one back. Agents that do not respond are ignored. If only the agent's port is
 * closed, this just logs a warning, because the cluster is better off with such a member than without it.
 * @throws EnvironmentError address_unreachable if agents respond and none reaches the peer port, or the signal's
 * reason.
 */
export async function checkReachable(
  machine: Machine,
  others: readonly Contact[],
  signal: AbortSignal,
): Promise<void> {
  if (others.length === 0) return;
  const asked = others.slice(0, CALLS_MAX).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const request = { ...toContact(machine.contact), instance: machine.instance };
  const results = await machine.member.holdPeerPorts(() =>
    withScope(signal, (scope) =>
      Promise.all(asked.map((other) => requestCallBack(machine, other, request, scope))),
    ),
  );
  signal.throwIfAborted();
  const answers = results?.filter((result) => result !== undefined) ?? [];
  const describe = (port: keyof CallBackResult): readonly string[] =>
    answers.flatMap((each) => (each[port] === undefined ? [] : `${each.name} cannot reach ${each[port]}`));
  const peerFailures = describe("peerFailure");
  if (answers.length > 0 && peerFailures.length === answers.length)
    throw new EnvironmentError(
      "address_unreachable",
      `no peer reaches this machine: ${peerFailures.join(", ")}`,
      {
        advice:
          "open the peer port and the agent's port in the firewall, or correct --address or etcd's peer URLs",
      },
    );
  const failures = [...peerFailures, ...describe("agentFailure")];
  if (failures.length > 0)
    machine.logger.warn(
      { reason: failures.join(", ") },
      "some calls to this machine fail; check the firewall",
    );
}

/** Asks another machine's agent to make the calls in `request`. Returns undefined if that agent does not respond. */
export async function requestCallBack(
  machine: Machine,
  other: Contact,
  request: CallBackRequest,
  signal: AbortSignal,
): Promise<(CallBackResult & Pick<Contact, "name">) | undefined> {
  const calls = listAgentAddresses(other)
    .slice(0, CALLS_MAX)
    .map((address) => machine.agents.connect(address, signal).callBack(request));
  const timeout = machine.clock(signal).sleep(RESPONSE_TIMEOUT_MS);
  const result = await Promise.race([Promise.any(calls), timeout]).catch(() => undefined);
  return result === undefined ? undefined : { ...result, name: other.name };
}

/**
 * Returns a function that collects the evidence for `watchLearner` from the voters, and from the learner's agent. That
 * function throws only the signal's reason.
 */
export function createLearnerProbe(
  { machine, addresses, askAgent }: AgentContext,
  clusterId: string,
  signal: AbortSignal,
): ProbeLearner {
  return async (learner, seen) => {
    const request = { name: learner.name, peerUrls: learner.peerUrls, instance: machine.instance, clusterId };
    const voters = listVoters(seen.members).filter(({ id }) => seen.answering.has(id));
    const queryVoter = async (
      voter: ReportedMember,
      scope: AbortSignal,
    ): Promise<VoterProbeResult | undefined> => {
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
  learner: ReportedMember,
  voters: readonly ReportedMember[],
  { traffic }: Survey,
): readonly VoterProbeResult[] {
  return voters.flatMap(({ id, name }) => {
    const roundTrips = traffic.get(id)?.roundTripSeconds;
    if (roundTrips === undefined) return [];
    const hasReached = (roundTrips.get(learner.id) ?? 0) > 0;
    return { voter: name, failure: hasReached ? undefined : `${learner.peerUrls.join(",")} so far` };
  });
}
