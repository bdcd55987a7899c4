/** The other machines, as an agent or an operator's command reaches them. */

import type { Member } from "#etcd/members/member.ts";
import type { Protection } from "#wire/signed/protection.ts";
import type { AgentApi } from "./rules/agent-api.ts";
import type { MachineStatus } from "./rules/machine-status.ts";
import type { PeerProbeResult } from "./rules/machine-survey.ts";
import type { RunningCluster } from "./rules/membership/survey.ts";

export interface AgentNetwork {
  /** Returns a client, but does not connect yet. @param address `HOST:PORT`, or the path of the local socket. */
  connect(address: string, signal: AbortSignal): AgentApi;
  /** Finds out what responds at a peer URL. Never rejects. */
  probePeer(url: string, signal: AbortSignal): Promise<PeerProbeResult>;
}

/**
 * Returns the status of the machine that has this member, or undefined if its agent does not respond. Never rejects.
 */
export type AskAgent = (member: Pick<Member, "id" | "peerUrls">) => Promise<MachineStatus | undefined>;

/** Calls the members directly, at their peer and client ports. */
export interface MemberNetwork {
  /** Returns the member list of each peer that responds. This needs no quorum and no login, so it is only a hint. */
  readViews(
    urls: readonly string[],
  ): Promise<readonly { readonly clusterId: bigint; readonly members: readonly Member[] }[]>;
  /** Whether a member with this ID is running, according to its agent or its own metrics. */
  isServing(member: Member): Promise<boolean>;
  /** Connects without a certificate to see how the member's URLs are protected. A side that does not answer is absent. */
  observeProtection(member: Member): Promise<Partial<Protection>>;
  /** Returns a client, but does not connect yet. */
  openCluster(location: ClusterLocation): OpenCluster;
}

export interface ClusterLocation {
  readonly id: bigint;
  /** The peer URLs at which to look for the cluster. It is enough if one of them leads to a running member. */
  readonly peerUrls: readonly string[];
  /** Returns the newest peer URLs that this machine has heard of. */
  readonly listed?: () => Promise<readonly string[]>;
}

export interface OpenCluster extends RunningCluster {
  /** Whether `quorate leave` or a shrink has removed the member. */
  hasLeft(id: bigint): Promise<boolean>;
  close(): void;
}
