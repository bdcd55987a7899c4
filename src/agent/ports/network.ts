/** The other machines, as an agent or an operator's command reaches them. */

import type { Member } from "#etcd/members/member.ts";
import type { Protection } from "#wire/signed/protection.ts";
import type { MachineStatus } from "../rules/machine-status.ts";
import type { PeerAnswer } from "../rules/machine-survey.ts";
import type { RunningCluster } from "../rules/survey.ts";
import type { AgentApi } from "./agent-api.ts";

export interface AgentNetwork {
  /** Sends nothing yet. @param address `HOST:PORT`, or the path of the local socket. */
  connect(address: string, signal: AbortSignal): AgentApi;
  /** Never rejects. */
  probePeer(url: string, signal: AbortSignal): Promise<PeerAnswer>;
}

/** Never rejects. @returns the status of the machine that has this member, or undefined if its agent is silent. */
export type AskAgent = (member: Pick<Member, "id" | "peerUrls">) => Promise<MachineStatus | undefined>;

/** The members' own ports. */
export interface MemberNetwork {
  /** The lists of the peers that answer. This needs no quorum and no login, and so proves nothing. */
  views(
    urls: readonly string[],
  ): Promise<readonly { readonly clusterId: bigint; readonly members: readonly Member[] }[]>;
  /** Whether this very member runs, by its agent's word or by its own metrics. */
  isServing(member: Member): Promise<boolean>;
  /** Connects without a certificate to see how the member's URLs are protected. A side that does not answer is absent. */
  observeProtection(member: Member): Promise<Partial<Protection>>;
  /** Sends nothing yet. */
  openCluster(location: ClusterLocation): OpenCluster;
}

export interface ClusterLocation {
  readonly id: bigint;
  /** One running member is enough. */
  readonly peerUrls: readonly string[];
  /** Returns the newest peer URLs that this machine has heard of. */
  readonly listed?: () => Promise<readonly string[]>;
}

export interface OpenCluster extends RunningCluster {
  /** Whether `quorate leave` or a shrink has removed the member. */
  hasLeft(id: bigint): Promise<boolean>;
  close(): void;
}
