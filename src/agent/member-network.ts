/** Implements MemberNetwork with real connections. */

import { setMaxListeners } from "node:events";
import { openClusterAccess } from "./member/cluster-access.ts";
import { PeerProbe } from "./member/peer-probe.ts";
import type { AgentSettings } from "./member/settings/agent-settings.ts";
import { EtcdCluster } from "./membership/etcd-cluster.ts";
import type { AskAgent, MemberNetwork } from "./network.ts";
import { observeProtection } from "./observe-protection.ts";

/**
 * Loads the credentials, but does not connect yet.
 * @throws UsageError or EnvironmentError for unusable credentials.
 */
export function openMemberNetwork(
  settings: AgentSettings,
  askAgent: AskAgent,
  signal: AbortSignal,
): MemberNetwork {
  setMaxListeners(0, signal);
  const access = openClusterAccess(settings.member, settings.credentials);
  const probe = new PeerProbe(access, signal, askAgent);
  return {
    readViews: (urls) => probe.readViews(urls),
    isServing: (member) => probe.isServing(member),
    observeProtection: (member) => observeProtection(member, access, settings.member.derivedTls),
    openCluster: (location) => new EtcdCluster(location, access, probe),
  };
}
