/** Reads from a token's status which cluster it stands for and where that runs now, for proxies, `ctl` and doctor. */

import { TOKEN_STATUS } from "#discovery-api/messages/response-schemas.ts";
import type { StatusObserved, TokenStatus } from "#discovery-api/messages/token-status.ts";
import type { Cluster, TokenPeers } from "#etcd-api/peers/choose-cluster.ts";
import { RefusedError } from "#lib/errors.ts";
import { isMajority } from "#lib/quorum.ts";
import type { AddressResolver } from "#lib/resolver.ts";
import { matchesSchema } from "#lib/schema.ts";
import { requestStatus, type TokenService, withRateLimitRetry } from "./http/token-service.ts";

/**
 * Returns undefined if the service is not quorate's, or does not show this token.
 * @throws EnvironmentError if a retry may help.
 */
export async function findTokenStatus(service: TokenService): Promise<TokenStatus | undefined> {
  const status = await requestStatus(withRateLimitRetry(service)).catch((error: unknown) => {
    if (!(error instanceof RefusedError)) throw error;
  });
  return matchesSchema(TOKEN_STATUS, status) ? status : undefined;
}

export function parseClusterId(text: string | undefined): bigint | undefined {
  return /^[\da-f]{1,16}$/.test(text ?? "") ? BigInt(`0x${text}`) : undefined;
}

/**
 * Whether the token has met a stranger, and this cluster lacks most of the token's voters. The ID is not enough then,
 * because a static cluster that is founded on the same addresses has the same one.
 */
export function isDisowned({ members }: Cluster, observed: StatusObserved | undefined): boolean {
  if (!observed?.members.some(({ condition }) => condition === "stranger")) return false;
  const voters = observed.members.filter(({ id, role }) => id !== undefined && role === "member");
  const kept = voters.filter(({ id, name }) =>
    members.some((member) => member.id === parseClusterId(id) && member.name === name),
  );
  return voters.length > 0 && !isMajority(kept.length, voters.length);
}

/** Returns the members that were last seen, or else those that the token lists. */
export async function listTokenPeers(status: TokenStatus, resolver: AddressResolver): Promise<TokenPeers> {
  const { kind, observed } = status;
  const listed = status.members.filter(({ role }) => role !== "proxy");
  const members = observed?.members ?? listed;
  const peerUrls = members.flatMap(({ peer_urls }) => peer_urls);
  if (kind === "dns") {
    // The peers' certificates may be valid for only their addresses or only their names, so both are asked. A name that
    // this machine cannot resolve is left out, because it would count as one more member that does not answer.
    const names = listed.map(async ({ published_url: url = "" }) => {
      const addresses = await resolver.addresses(URL.parse(url)?.hostname ?? "").catch(() => []);
      return addresses.length > 0 ? [url] : [];
    });
    peerUrls.push(...listed.flatMap(({ peer_urls }) => peer_urls), ...(await Promise.all(names)).flat());
  }
  const id = parseClusterId(status.cluster_id);
  const isFollowed =
    observed !== undefined &&
    (observed.state !== "unobserved" || observed.members.some(({ condition }) => condition === "stranger"));
  return {
    peerUrls: [...new Set(peerUrls)].toSorted(),
    clusterId: isFollowed ? id : undefined,
    foundersId: id,
    voters: isFollowed ? members.filter(({ role }) => role === "member").length : undefined,
  };
}
