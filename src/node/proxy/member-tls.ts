/** A proxy's TLS settings for the members' ports, and its advice when a handshake fails. */

import type { Logger } from "pino";
import { ADVISE_ON_LENDING, findOpenListener } from "#etcd-core/config/lend-certificate.ts";
import type { NodeConfig, TlsFlags } from "#etcd-core/config/node-config.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import type { ClientTls, TlsSide } from "#net/pki/tls.ts";
import { isCertificateRejected, isDistrusted } from "#net/pki/tls-error.ts";
import { hasNoCertificate, openTlsSide } from "../member/node-tls.ts";

export interface MemberTls extends ClientTls {
  /** Returns the way out if a connection has failed because one side does not accept the other's certificate. */
  readonly advise: (error: unknown) => string | undefined;
  /** Whether the proxy has a certificate that it does not present. */
  readonly isWithheld: boolean;
}

const NO_PAIR = { certFile: "", keyFile: "" };

/**
 * Opens TLS for the members' client URLs. The client flags say whom to trust, or else the peer flags.
 * @param front The TLS of the proxy's own listeners.
 */
export async function openMemberTls(config: NodeConfig, front: TlsSide, logger: Logger): Promise<MemberTls> {
  const { clientTls, peerTls } = config;
  const isUnset = hasNoCertificate(clientTls) && clientTls.trustedCaFile === "";
  const own = [clientTls, peerTls].flatMap(listPairs).find(({ certFile }) => certFile !== "");
  const open = findOpenListener(config, front.server?.clientCertAuth === true);
  const presented = (open === undefined ? own : undefined) ?? NO_PAIR;
  const flags: TlsFlags = {
    ...(isUnset ? peerTls : clientTls),
    ...NO_PAIR,
    clientCertFile: presented.certFile,
    clientKeyFile: presented.keyFile,
    autoTls: false,
  };
  const { client } = await openTlsSide("client", { ...config, clientTls: flags }, logger, {
    skipVerification: clientTls.autoTls,
  });

  const adviseOnRejection = (): string => {
    if (own === undefined)
      return `the members demand a certificate, so give the proxy --client-cert-file and --client-key-file${open === undefined ? "" : `, and ${ADVISE_ON_LENDING}`}`;
    return open === undefined
      ? `the members do not accept ${own.certFile}, so give the proxy a valid client certificate from their CA with --client-cert-file and --client-key-file`
      : `the members demand a certificate, and the proxy withholds its own because ${open.text} accepts clients without one; ${ADVISE_ON_LENDING}`;
  };
  return {
    ...client,
    isWithheld: own !== undefined && open !== undefined,
    advise(error) {
      if (isDistrusted(error))
        return "give the proxy the members' CA with --trusted-ca-file, or --auto-tls if they use that flag";
      return isCertificateRejected(describeNetworkFailure(error)) ? adviseOnRejection() : undefined;
    },
  };
}

/** Lists one side's key pairs, with the one that is meant for outgoing connections first. */
function listPairs(flags: TlsFlags): readonly Pick<TlsFlags, "certFile" | "keyFile">[] {
  return [{ certFile: flags.clientCertFile, keyFile: flags.clientKeyFile }, flags];
}

export async function openPeerTls(config: NodeConfig, logger: Logger): Promise<ClientTls> {
  const peerTls = { ...config.peerTls, autoTls: false };
  const side = await openTlsSide("peer", { ...config, peerTls }, logger, {
    skipVerification: config.peerTls.autoTls,
  });
  return side.client;
}

/** Returns the way out if a request to a peer URL has failed because one side does not accept the other's certificate. */
export function adviseOnPeerTls(error: unknown): string | undefined {
  if (isDistrusted(error))
    return "set --peer-trusted-ca-file, or --peer-auto-tls if the members use that flag";
  return isCertificateRejected(describeNetworkFailure(error))
    ? "set --peer-cert-file and --peer-key-file to a valid certificate from the peers' CA"
    : undefined;
}
