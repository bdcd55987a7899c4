/**
 * Accepts a peer certificate for either the host or the `--discovery-srv` domain. Without a trusted CA file etcd
 * expects the domain, so existing certificates may name nothing else.
 * Source: etcd `server/embed/config.go` (PeerURLsMapAndToken).
 */

import type { NodeConfig } from "#etcd/config/node-config.ts";
import { withAcceptedName } from "#wire/pki/client-tls.ts";
import type { ClientTls } from "#wire/pki/tls.ts";

export function withDiscoveryDomain(
  options: ClientTls["options"],
  { discoverySrv: domain, peerTls }: Pick<NodeConfig, "discoverySrv" | "peerTls">,
): ClientTls["options"] {
  if (domain === "" || peerTls.trustedCaFile !== "") return options;
  return withAcceptedName(domain, { options }).options;
}
