/** How `LocalCluster` gets its token and reaches its members, which differs between open and signed tokens. */
import { DiscoveryClient } from "#discovery-api/client/discovery-client.ts";
import { buildTokenOptions, formatServiceUrl, type Plan } from "./plan.ts";
import { type Observe, probeMember, probeRead } from "./probe.ts";
import type { ProcessState } from "./process-state.ts";

export interface LocalClusterAccess {
  /**
   * Creates the token unless the plan has one, and returns its URL, which holds no secret. Call this before the probes.
   */
  readonly openToken: (plan: Plan) => Promise<string>;
  /** Returns the member's state, or undefined if it does not respond. */
  readonly probeMember: (url: string, observe?: Observe) => Promise<ProcessState | undefined>;
  /** Returns true if the member has a quorum and has caught up, and otherwise undefined. */
  readonly probeRead: (url: string, observe?: Observe) => Promise<true | undefined>;
}

export const OPEN_ACCESS: LocalClusterAccess = {
  openToken: async (plan) =>
    plan.discoveryUrl ||
    (await new DiscoveryClient(formatServiceUrl(plan)).create(buildTokenOptions(plan))).url,
  probeMember,
  probeRead,
};
