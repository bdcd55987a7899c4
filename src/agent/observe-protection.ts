/** Finds out from the outside how a member without an agent is protected, by calling it without a certificate. */

import type { Member } from "#etcd/members/member.ts";
import { probeConnection } from "#wire/client/probe-connection.ts";
import { openTlsFiles } from "#wire/pki/open-tls-files.ts";
import type { ClientTls } from "#wire/pki/tls.ts";
import { isUnknownAuthority } from "#wire/pki/tls-error.ts";
import {
  PROTECTION_LEVELS,
  type Protection,
  type ProtectionLevel,
  type Side,
} from "#wire/signed/protection.ts";
import type { ClusterAccess } from "./member/cluster-access.ts";
import { isPlainUrl, listRemoteUrls } from "./rules/remote-urls.ts";

const TIMEOUT_MS = 2000;
/** The maximum number of a member's URLs to call. */
const URLS_MAX = 16;

/** Implements `MemberNetwork.observeProtection`. @param derived The sides on which `access` trusts the derived CA. */
export async function observeProtection(
  { peerUrls, clientUrls }: Pick<Member, "peerUrls" | "clientUrls">,
  access: ClusterAccess,
  derived: Readonly<Record<Side, boolean>>,
): Promise<Partial<Protection>> {
  const [peer, client] = await Promise.all([
    observeSide(peerUrls, derived.peer ? access.peerTls : undefined),
    observeSide(clientUrls, derived.client ? access.tls : undefined),
  ]);
  return { ...(peer && { peer }), ...(client && { client }) };
}

async function observeSide(
  urls: readonly string[],
  derived: ClientTls | undefined,
): Promise<ProtectionLevel | undefined> {
  const called = listRemoteUrls(urls).slice(0, URLS_MAX);
  const levels = await Promise.all(called.map((url) => observeUrl(url, derived)));
  return PROTECTION_LEVELS.find((level) => levels.includes(level));
}

async function observeUrl(url: string, derived: ClientTls | undefined): Promise<ProtectionLevel | undefined> {
  const anonymous = openTlsFiles({ caFile: "", certFile: "", keyFile: "" }, true);
  const found = await probeConnection(url, anonymous, TIMEOUT_MS);
  if (isPlainUrl(url)) return found.type === "connected" ? "plain" : undefined;
  // With TLS 1.3, the handshake succeeds even if the server requires a client certificate, so only a response proves
  // that it does not.
  if (found.type === "connected" && found.answer !== "") return "tls";
  if (found.type !== "connected" && found.type !== "wantsCertificate") return undefined;
  if (derived === undefined) return "own-ca";
  const trusting = await probeConnection(url, derived, TIMEOUT_MS, false);
  if (trusting.type === "wantsCertificate") return "own-ca";
  if (trusting.type !== "connected") return undefined;
  return isUnknownAuthority(trusting.shown?.refusal ?? "") ? "own-ca" : "derived";
}
