/**
 * Queries a discovery service for its health and for a token's record of refusals. Services other than quorate's may
 * offer neither.
 */

import {
  findDnsToken,
  requestStatus,
  send,
  type TokenService,
} from "#discovery-api/client/http/token-service.ts";
import { listTokenPeers } from "#discovery-api/client/token-peers.ts";
import { TOKEN_STATUS } from "#discovery-api/messages/response-schemas.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { computeMemberId, formatId } from "#etcd-api/proto/member-id.ts";
import { systemResolver } from "#lib/resolver.ts";
import { matchesSchema } from "#lib/schema.ts";
import { UnreachableError } from "#net/client/unreachable-error.ts";
import { ZonedUrl } from "#net/client/zoned-url.ts";
import type { TokenListing } from "../assess/listing.ts";
import type { FollowedFacts, ServiceFacts } from "../assess/service.ts";
import type { DnsTokenFacts } from "../assess/token.ts";
import { requireExpectedError } from "../finding.ts";
import { getUrlHost } from "../hosts.ts";
import { resolveHost } from "../resolve-host.ts";

/** Longer texts, such as a proxy's error page, are cut to this length. */
const REASON_LENGTH_MAX = 300;

/**
 * Requests the service's health and the token's status.
 * @param spelling The token exactly as the member has it, which is hashed into every member ID.
 */
export async function queryServiceFacts(token: TokenService, spelling: string): Promise<ServiceFacts> {
  const healthUrl = token.url.origin + token.url.pathname.replace(/\/v2\/keys\/.*|\/[^/]*\/*$/, "/health");
  try {
    const [health, parsed] = await Promise.all([
      send({ ...token, url: new ZonedUrl(healthUrl, token.url) }, { method: "GET" }),
      requestStatus(token).catch((failure: unknown) => {
        if (requireExpectedError(failure) instanceof UnreachableError) throw failure;
        return undefined;
      }),
    ]);
    const status = matchesSchema(TOKEN_STATUS, parsed) ? parsed : undefined;
    const members = status?.members ?? [];
    let state: ServiceFacts["state"] = "ok";
    if (health.status >= 500) state = "failing";
    else if (parsed !== undefined && health.status !== 200) state = "unknown";
    return {
      healthUrl,
      state,
      reason: `${health.status} ${health.body.trim().slice(0, REASON_LENGTH_MAX)}`,
      fullness: health.headers["x-quorate-warning"]?.slice(0, REASON_LENGTH_MAX),
      label: status?.label ?? "",
      followed: status && status.kind !== "signed" ? await toFollowedFacts(status) : undefined,
      lifetime: status?.lifetime.split(";")[0]?.slice(0, REASON_LENGTH_MAX),
      listing: status && toListing(status),
      isPaused: status?.paused,
      refusals: status?.refusals.filter(({ resolved }) => !resolved) ?? [],
      // A member without `from` has not registered.
      otherSpelling: members
        .filter(({ from, id, peer_urls }) => from && id !== formatId(computeMemberId(peer_urls, spelling)))
        .map(({ name }) => name),
      ids: new Map(members.map(({ name, id }) => [name, id])),
      unconfirmed: members.filter(({ unconfirmed }) => unconfirmed).map(({ name }) => name),
    };
  } catch (failure) {
    if (!(failure instanceof UnreachableError)) throw failure;
    return { healthUrl, state: "unknown", reason: failure.message, refusals: [], otherSpelling: [] };
  }
}

/** Reads a DNS token, and looks up its members. Returns undefined for any other token. */
export async function queryDnsToken(token: TokenService): Promise<DnsTokenFacts | undefined> {
  const status = await findDnsToken(token).catch(requireExpectedError);
  if (status === undefined || status instanceof Error) return undefined;
  const members = status.members.map(
    async ({ name, peer_urls: [listedUrl = ""], published_url: url = listedUrl }) => {
      const addresses = await resolveHost(getUrlHost(url));
      return { name, url, listedUrl, isResolvable: addresses.length > 0 };
    },
  );
  return {
    type: "dns",
    domain: status.domain ?? "DOMAIN",
    members: await Promise.all(members),
    followed: await toFollowedFacts(status),
  };
}

function toListing({ cluster_id: clusterId, members, observed }: TokenStatus): TokenListing | undefined {
  if (!clusterId) return undefined;
  const present = observed?.members ?? members.filter(({ role }) => role === "member");
  return {
    clusterId,
    members: present.map(({ id, name, peer_urls, role }) => ({
      id,
      name,
      peerUrls: peer_urls,
      isLearner: role === "learner",
    })),
  };
}

async function toFollowedFacts(status: TokenStatus): Promise<FollowedFacts> {
  const { kind, domain, observed, client_endpoints: endpoints = [], settings = {}, warnings } = status;
  // A DNS token's records may be served from its zone file, even if the service publishes no domain.
  const hasRecords = observed !== undefined && (kind === "dns" || domain !== undefined);
  return {
    peers: observed && (await listTokenPeers(status, systemResolver)),
    clientRecords: hasRecords ? endpoints.filter((url) => getUrlHost(url) !== "") : [],
    overridesObserved:
      observed?.seen_at !== undefined &&
      observed.state !== "unobserved" &&
      ("client-port" in settings || "client-scheme" in settings),
    observed,
    warnings,
  };
}
