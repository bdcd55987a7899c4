/** How `LocalCluster` gets its token and reaches its members, which differs between open and signed tokens. */
import { DiscoveryClient } from "#client/discovery-client.ts";
import { newTokenOf, type Plan, serviceUrl } from "./plan.ts";
import { probeMember, probeRead } from "./probe.ts";
import type { ProcessState } from "./process-state.ts";

export interface ClusterAccess {
  /**
   * Creates the token unless the plan has one, and returns its URL, which holds no secret. Call this before the probes.
   */
  readonly openToken: (plan: Plan) => Promise<string>;
  /** Returns the member's state, or undefined if it does not respond. */
  readonly probeMember: (url: string) => Promise<ProcessState | undefined>;
  /** Returns true if the member has a quorum and has caught up, and otherwise undefined. */
  readonly probeRead: (url: string) => Promise<true | undefined>;
}

export const OPEN_ACCESS: ClusterAccess = {
  openToken: async (plan) =>
    plan.discoveryUrl || (await new DiscoveryClient(serviceUrl(plan)).create(newTokenOf(plan))).url,
  probeMember,
  probeRead,
};
