/**
 * Accepts a peer certificate for either the host or the `--discovery-srv` domain. Without a trusted CA file etcd
 * expects the domain, so existing certificates may name nothing else.
 * Source: etcd `server/embed/config.go` (PeerURLsMapAndToken).
 */

import type { ClientTls } from "#wire/pki/tls.ts";
import type { NodeConfig } from "./config/node-config.ts";

type PeerOptions = ReturnType<ClientTls["options"]>;

export function acceptingDomain(
  options: () => PeerOptions,
  { discoverySrv: domain, peerTls }: Pick<NodeConfig, "discoverySrv" | "peerTls">,
): () => PeerOptions {
  if (domain === "" || peerTls.trustedCaFile !== "") return options;
  return () => {
    const found = options();
    const check = found.checkServerIdentity;
    if (check === undefined) return found;
    return {
      ...found,
      checkServerIdentity(host, certificate) {
        const mismatch = check(host, certificate);
        return mismatch !== undefined && check(domain, certificate) === undefined ? undefined : mismatch;
      },
    };
  };
}
