/** Both ends of the call with which a machine finds out whether the others reach it. */
import { type CallBackRequest, type CallBackResult, NoAnswerError } from "#agent/ports/agent-api.ts";
import type { Machine } from "#agent/ports/machine.ts";
import type { AgentNetwork } from "#agent/ports/network.ts";
import { type Contact, listAgentAddresses, toContact } from "#agent/rules/contact.ts";
import type { MachineStatus } from "#agent/rules/machine-status.ts";
import { withScope } from "#agent/support/with-scope.ts";
import { EnvironmentError, isExpected } from "#lib/errors.ts";
import { formatId } from "#wire/proto/member-id.ts";

/** Further machines are not asked, and further addresses of one machine are not called. */
const CALLS_MAX = 8;
/** An agent that needs longer counts as silent. */
const ANSWER_MS = 6000;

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
    // The caller's member does not run yet, so the right answer is that of another program.
    if (answer.type === "stranger" || answer.type === "listening") return undefined;
    return answer.type === "member" || answer.type === "certificate" ? "another member answers" : answer.text;
  };
  const [peerFailure, agentFailure] = await Promise.all([
    callEach(caller.peerUrls, callPeerPort),
    callAgent(agents, caller, signal),
  ]);
  return { peerFailure, agentFailure };
}

/** @returns why no running member of the cluster answers at the URL. */
async function callLearner(
  machine: Machine,
  url: string,
  clusterId: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  // etcd compares a caller's address with its certificate, and only the member's own lists all addresses of this machine.
  const asMember = machine.openMembers(() => Promise.resolve(undefined), signal);
  const [views, answer] = await Promise.all([asMember.views([url]), machine.agents.probePeer(url, signal)]);
  if (views.some((view) => formatId(view.clusterId) === clusterId)) return undefined;
  if (answer.type === "member") return answer.clusterId === clusterId ? undefined : "another cluster answers";
  return answer.type === "listening" ? "no response" : answer.text;
}

/** @param onStatus Gets the agent's answer. @returns why the machine's agent cannot be reached, or undefined if it answers. */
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
      if (!isExpected(error)) throw error;
      return error instanceof NoAnswerError ? error.failure.text : error.message;
    }
  });
}

/** One working address is enough. @returns the failures of all of them. */
async function callEach(
  addresses: readonly string[],
  call: (address: string) => Promise<string | undefined>,
): Promise<string | undefined> {
  const failures = await Promise.all(addresses.slice(0, CALLS_MAX).map(call));
  if (failures.length === 0 || failures.includes(undefined)) return undefined;
  return failures.map((failure, at) => `${addresses[at]} (${failure})`).join(" or ");
}

/**
 * Lets the others call this machine back. Silent agents prove nothing. A closed agent's port is only logged, because
 * the cluster is better off with such a member than without it.
 * @throws EnvironmentError address_unreachable if agents answer and none reaches the peer port, or the signal's reason.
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
      Promise.all(asked.map((other) => askToCall(machine, other, request, scope))),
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
    machine.logger.warn("some calls to this machine fail; check the firewall", {
      reason: failures.join(", "),
    });
}

/** @returns undefined if the other agent is silent. */
export async function askToCall(
  machine: Machine,
  other: Contact,
  request: CallBackRequest,
  signal: AbortSignal,
): Promise<(CallBackResult & Pick<Contact, "name">) | undefined> {
  const calls = listAgentAddresses(other)
    .slice(0, CALLS_MAX)
    .map((address) => machine.agents.connect(address, signal).callBack(request));
  const timeout = machine.clock(signal).sleep(ANSWER_MS);
  const result = await Promise.race([Promise.any(calls), timeout]).catch(() => undefined);
  return result === undefined ? undefined : { ...result, name: other.name };
}
