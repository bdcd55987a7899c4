/** Finds endpoints through SRV records (`--discovery-srv`) or the cluster's discovery token (`--discovery`). */

import { getDiscoveryTlsFiles } from "#discovery-api/client/discovery-tls-flags.ts";
import {
  createTokenService,
  findDnsToken,
  type TokenService,
} from "#discovery-api/client/http/token-service.ts";
import { readMemberValue } from "#discovery-api/client/registration/initial-cluster.ts";
import { isSigned } from "#discovery-api/client/signed/join-url.ts";
import { readV2 } from "#discovery-api/client/v2/requests.ts";
import { resolveClientUrls } from "#etcd-api/client/resolve-client-urls.ts";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import { getErrorMessage, hasCode } from "#lib/errors.ts";
import { getNameServerAdvice } from "#lib/resolver.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { CtlError, ExitCode, formatCtlError } from "../exit.ts";
import type { GlobalValues } from "../global-flags.ts";

/**
 * Discovers the client URLs. The list is empty if the flags name neither a domain nor an open token.
 * @throws CtlError
 */
export async function discoverEndpoints(values: GlobalValues): Promise<readonly string[]> {
  try {
    // Ignore a join URL. It can only get here if it came from the environment and explicit endpoints took precedence.
    if (values.discovery !== "" && !isSigned(values.discovery)) return await discoverByToken(values);
    return values.discoverySrv === ""
      ? []
      : await resolveClientUrls(values.discoverySrv, values.discoverySrvName);
  } catch (error) {
    const hint = hasCode(error, "srv_lookup") ? getNameServerAdvice() : "set --endpoints=HOST:PORT";
    throw new CtlError(ExitCode.error, formatCtlError(error), hint);
  }
}

/** A token lists only peer URLs, so this fetches the client URLs from one of the peers. */
async function discoverByToken(values: GlobalValues): Promise<readonly string[]> {
  const { discovery, cacert: caFile, cert: certFile, key: keyFile, dialTimeout: timeoutMs } = values;
  const { url, http } = createTokenService(discovery, getDiscoveryTlsFiles(values));
  const peerUrls = await readPeerUrls({ url, http, timeoutMs });
  const { options: tls } = openTlsFiles({ caFile, certFile, keyFile });
  const failures: string[] = [];
  for (const peerUrl of peerUrls) {
    try {
      const { members } = await getMembers(peerUrl, { tls, timeoutMs });
      const urls = members.flatMap(({ clientUrls }) => clientUrls);
      if (urls.length > 0) return urls;
    } catch (error) {
      failures.push(getErrorMessage(error));
    }
  }
  const why = failures.join("; ") || "no member has started yet";
  throw new CtlError(ExitCode.error, `no member of ${url.href} reported its client URLs: ${why}`);
}

async function readPeerUrls(token: TokenService): Promise<readonly string[]> {
  const result = await readV2(token);
  if (result.type === "listing")
    return result.members.flatMap(({ value }) => readMemberValue(value)).map(({ url }) => url);
  if (result.type === "unavailable" && result.error !== undefined) throw result.error;
  const dnsToken = result.type === "rejected" ? await findDnsToken(token) : undefined;
  // This machine may not resolve the names, and the certificates may not cover the addresses, so both are tried.
  if (dnsToken !== undefined)
    return dnsToken.members.flatMap(({ peer_urls, published_url }) => peer_urls.concat(published_url ?? []));
  const why = "reason" in result ? result.reason : "use the discovery URL that the members were started with";
  throw new CtlError(ExitCode.error, `no cluster found at ${token.url.href}: ${why}`);
}
