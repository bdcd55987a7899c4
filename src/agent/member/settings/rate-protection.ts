/** Says from a member's settings how well its ports are protected. */

import { isLocalUrl, isPlainUrl, listRemoteUrls } from "#agent/rules/contact.ts";
import type { Protection, ProtectionLevel } from "#discovery-api/signed/protection.ts";
import type { TlsFlags } from "#etcd-core/config/node-config.ts";
import type { MemberSettings } from "./agent-settings.ts";

/** Rates the member's peer and client URLs. The metrics listeners are ignored, because they serve no keys. */
export function readProtection(member: MemberSettings, allowsLess: boolean): Protection {
  const peer = rateUrls(
    member.listenPeerUrls,
    member.advertisePeerUrls,
    rateTls(member.peerTls, member.derivedTls.peer),
  );
  const client = rateUrls(
    [...member.listenClientUrls, ...member.listenClientHttpUrls],
    member.advertiseClientUrls,
    rateTls(member.clientTls, member.derivedTls.client),
  );
  const isWeakerLocally = peer.lowest !== peer.remote || client.lowest !== client.remote;
  return {
    peer: peer.lowest,
    client: client.lowest,
    ...(isWeakerLocally && { remote: { peer: peer.remote, client: client.remote } }),
    ...(allowsLess && { allowsLess }),
  };
}

/**
 * Rates one side's TLS settings. etcd requires a client certificate whenever it has a CA file, but auto-TLS drops that
 * file. `--client-cert-auth` alone does not count, because it trusts the system's CAs, from which anybody can get a
 * certificate.
 */
function rateTls({ certFile, trustedCaFile }: TlsFlags, isDerived: boolean): ProtectionLevel {
  if (isDerived) return "derived";
  return certFile !== "" && trustedCaFile !== "" ? "own-ca" : "tls";
}

function rateUrls(
  listeners: MemberSettings["listenPeerUrls"],
  advertised: readonly string[],
  withTls: ProtectionLevel,
): Record<"lowest" | "remote", ProtectionLevel> {
  const rate = (urls: readonly string[]): ProtectionLevel => (urls.some(isPlainUrl) ? "plain" : withTls);
  const listening = listeners.map(({ text }) => text);
  return {
    lowest: rate([...listening, ...advertised]),
    remote: rate([...listening.filter((url) => !isLocalUrl(url)), ...listRemoteUrls(advertised)]),
  };
}
