/**
 * Without a trusted CA file, a peer's certificate must be valid for the `--discovery-srv` domain, as in etcd, or for a
 * host inside that domain. The system's CAs vouch for anybody's own host, which a forged SRV record could name.
 * Source: etcd `server/embed/config.go` (PeerURLsMapAndToken).
 */

import type { NodeConfig } from "#etcd/config/node-config.ts";
import { restrictToDomain } from "#wire/pki/client-tls.ts";
import type { ClientTls } from "#wire/pki/tls.ts";

export function withDiscoveryDomain(
  options: ClientTls["options"],
  { discoverySrv: domain, peerTls }: Pick<NodeConfig, "discoverySrv" | "peerTls">,
): ClientTls["options"] {
  if (domain === "" || peerTls.trustedCaFile !== "") return options;
  return restrictToDomain(domain, { options }).options;
}
