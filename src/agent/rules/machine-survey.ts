/** The answers of all machines at one moment, from which `quorate status` and a recovery draw their conclusions. Pure. */

import { sharesUrl } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { listAgentAddresses } from "./contact.ts";
import type { ClusterMembers, DataStatus, MachineStatus } from "./machine-status.ts";

export interface MachineSurvey {
  /** Each machine that has answered appears once. They are sorted by name. */
  readonly machines: readonly AnsweringMachine[];
  /** By the agent's address. */
  readonly failures: ReadonlyMap<string, ConnectionFailure>;
  /** By peer URL. */
  readonly peers: ReadonlyMap<string, PeerProbeResult>;
}

export interface AnsweringMachine extends MachineStatus {
  /** Where it has answered: `HOST:PORT`, or the path of the local socket. */
  readonly address: string;
  /** How far its clock is ahead of the asking machine's. */
  readonly clockAheadMs: number;
  /** How long the answer took. Its clock may be further ahead by up to this much. */
  readonly answerMs?: number | undefined;
}

export interface ConnectionFailure {
  /**
   * `certificate` means that one side rejects the other's certificate. `foreign` means that another program, or the
   * agent of another token, has responded.
   */
  readonly type: "refused" | "timeout" | "certificate" | "foreign" | "error";
  /** A few words for a person, such as `connection refused`. */
  readonly text: string;
  /** Set if the program that responded seems to be an agent with another secret. */
  readonly isOtherToken?: true;
}

export type PeerProbeResult =
  | { readonly type: "member"; readonly clusterId: string }
  /** It keeps the connection open but reveals nothing, as a paused member does. */
  | { readonly type: "listening" }
  | ConnectionFailure;

/** Whether the response could come from a running member of this cluster. */
function mayBeMember(answer: PeerProbeResult | undefined, clusterId: string): boolean {
  if (answer?.type === "member") return answer.clusterId === clusterId;
  return answer?.type === "listening" || answer?.type === "certificate";
}

export interface SilentMember extends ReportedMember {
  /** The name, or else the ID. */
  readonly label: string;
  /** Why its agent did not respond. Undefined if another machine's agent has responded at its address. */
  readonly agent: ConnectionFailure | undefined;
  /** The result of probing its peer port. Undefined if another machine has its peer URL now. */
  readonly peer: PeerProbeResult | undefined;
  /** Whether its peer port responds. Such a member can never be declared gone. */
  readonly mayRun: boolean;
}

/**
 * Finds the members whose agents have not responded. A silent member is not necessarily dead, so it also says which
 * ones may still be running.
 */
export function findSilentMembers(
  survey: MachineSurvey,
  { clusterId, members }: ClusterMembers,
): readonly SilentMember[] {
  const { machines, failures, peers } = survey;
  return members.flatMap((member) => {
    const answers = member.peerUrls
      .filter((url) => !machines.some(({ peerUrls }) => peerUrls.includes(url)))
      .map((url) => peers.get(url));
    const peer = answers.find((answer) => mayBeMember(answer, clusterId)) ?? answers[0];
    const mayRun = mayBeMember(peer, clusterId);
    const attempts = listAgentAddresses(member).map((address) => failures.get(address));
    const agent = attempts.includes(undefined) ? undefined : attempts[0];
    // If the member still runs at its listed address, then a machine that has responded with its data only has a copy.
    const hasOriginal = mayRun && peer?.type === "member" && agent !== undefined;
    if (hasDisk(machines, member.id) && !hasOriginal) return [];
    // A member is not silent if its machine has responded and no longer has the data.
    const isWiped = machines.some((each) => sharesUrl(each, member) && [each.name, ""].includes(member.name));
    return isWiped ? [] : [{ ...member, label: member.name || member.id, agent, peer, mayRun }];
  });
}

/** Whether any machine has this member's data, in whatever state. */
export function hasDisk(machines: readonly MachineStatus[], memberId: string): boolean {
  return machines.some((machine) => listData(machine).some((data) => data.memberId === memberId));
}

/** Lists all of a machine's data: the current data first, and then the data that was moved aside. */
export function listData({ data, aside }: MachineStatus): readonly DataStatus[] {
  return data === undefined ? aside : [data, ...aside];
}

/** Returns a text such as `agent: connection refused; peer port: answers`. */
export function describeSilence({ agent, peer, mayRun }: SilentMember): string {
  const other = "another machine answers";
  const describePeer = (): string => {
    if (peer === undefined) return other;
    if (peer.type === "member") return mayRun ? "answers" : `belongs to cluster ${peer.clusterId}`;
    return peer.type === "listening" ? "accepts connections" : peer.text;
  };
  return `agent: ${agent?.text ?? other}; peer port: ${describePeer()}`;
}
