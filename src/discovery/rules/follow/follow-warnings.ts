/** Warns where a token's client records may not lead to its cluster. It never says why an address has failed. Pure. */
import { isLocalHost } from "#lib/local-host.ts";
import { plural } from "#lib/plural.ts";
import { toIsoTime } from "#lib/time/format-time.ts";
import { truncate } from "#lib/truncate.ts";
import {
  type ClientTarget,
  type SortedTargets,
  selectSharedEndpoints,
  sortClientTargets,
} from "../dns/client-targets.ts";
import { toPublishedCluster } from "../dns/dns-records.ts";
import { type Endpoint, parseEndpoints } from "../dns/endpoint.ts";
import type { Rules } from "../rule-inputs.ts";
import { listOwnClients, listRemoteClients } from "./client-entries.ts";
import { getObservedCondition, isChecked, isFrozen } from "./condition.ts";
import { type Followed, type KnownMember, listKnownMembers } from "./known-members.ts";

export const SYNC_ADVICE =
  "run `quorate token sync URL` with the token's owner key, on a machine that reaches its client ports";
const SWITCH_ADVICE =
  "run `quorate token sync URL --switch-cluster --endpoints CLIENT_URL` with the token's owner key or an admin key";
const SET_PORT = "`quorate token set URL --client-port PORT`";
/** The warnings also go into a header. */
const QUOTED_LENGTH_MAX = 300;
/** An adoption is mentioned for this long. */
const ADOPTION_MS = 7 * 24 * 3_600_000;

export function findFollowWarnings({ clientPort }: Rules, cluster: Followed): string[] {
  const targets = sortClientTargets(toPublishedCluster(cluster), clientPort);
  return [
    ...findGuessWarnings(cluster, targets.published),
    ...findStateWarnings(cluster),
    ...findMemberWarnings(cluster),
    ...findEndpointWarnings(cluster),
    ...findLeftOutWarnings(cluster, targets),
  ];
}

function findGuessWarnings(cluster: Followed, targets: readonly ClientTarget[]): string[] {
  if (cluster.needsConvention !== true) return [];
  const lacking = targets.filter(
    ({ endpoints, listed }) => endpoints.length === 0 && parseEndpoints(listed?.peerUrls ?? []).length > 0,
  );
  if (lacking.length === 0) return [];
  const names = quoteAll(lacking.map(({ listed, id }) => listed?.name ?? id));
  return [
    `there is no client record for ${names} yet, because the peer port suggests no client port and the service has not seen one; if that lasts, set it with ${SET_PORT}`,
  ];
}

function findStateWarnings(cluster: Followed): string[] {
  if (cluster.observation === undefined) return [];
  const { state, seenAt, unlistedCount, adoptedAt, offeredId } = cluster.observation;
  const isLost = state === "silent" && seenAt !== undefined && offeredId === undefined && !isFrozen(cluster);
  return [
    isLost &&
      `no majority of the cluster has answered since ${toIsoTime(seenAt)}, so the client records keep its last members; start them, or run \`quorate doctor URL\`; if it was restored elsewhere or under other names, ${SWITCH_ADVICE}`,
    state === "locked" &&
      `the service cannot see this cluster, so the client records do not follow it; ${SYNC_ADVICE}`,
    state === "superseded" &&
      "another token has founded a new cluster at these addresses, so this token has no client records; give clients the new token's domain, and delete this one",
    isFrozen(cluster) &&
      seenAt !== undefined &&
      "this token has follow=false, so the client records keep the last members that the service saw; to follow the cluster again, run `quorate token set URL --follow`",
    adoptedAt !== undefined &&
      (seenAt ?? adoptedAt) - adoptedAt < ADOPTION_MS &&
      `at ${toIsoTime(adoptedAt)}, the cluster seemed to have been restored or rebuilt, and the client records now lead to the new one; if it is somebody else's, delete this token`,
    unlistedCount !== undefined &&
      `the cluster has ${plural(unlistedCount, "member")} that this token does not list, so DNS does not publish them; add them with \`quorate token set-member URL NAME=PEER_URL\``,
  ].filter((warning) => warning !== false);
}

function findMemberWarnings(cluster: Followed): string[] {
  const { observation, settings } = cluster;
  if (observation === undefined || observation.state === "superseded") return [];
  const known = listKnownMembers(cluster);
  const strangers = known.filter((member) => getObservedCondition(observation, member) === "stranger");
  const contradicting = known.filter((member) => {
    const own = listOwnClients(cluster, member);
    const fits = ({ port, scheme }: Endpoint): boolean =>
      port === (settings.clientPort ?? port) && scheme === (settings.clientScheme ?? scheme);
    return member.isVoter && !strangers.includes(member) && own.length > 0 && !own.some(fits);
  });
  return [
    strangers.length > 0 &&
      `another cluster answers at the address of ${quoteNames(strangers)}, so the client records leave it out; if it is this cluster after a restore, ${SWITCH_ADVICE}; if that member is gone for good, replace it`,
    contradicting.length > 0 &&
      `the token's client-port or client-scheme decides the client records, but differs from the client URLs of ${quoteNames(contradicting)} (${quoteUrls(contradicting)}); unless that is intended, remove both with \`quorate token set URL --client-port=0 --client-scheme=\``,
  ].filter((warning) => warning !== false);
}

/** The advice only depends on what the members advertise, so that it reveals nothing about our network. */
function findEndpointWarnings(cluster: Followed): string[] {
  const { observation, settings } = cluster;
  if (observation?.state !== "seen" || isFrozen(cluster)) return [];
  const unchecked = listKnownMembers(cluster).filter(
    (it) => it.isVoter && getObservedCondition(observation, it) === "answers" && !isChecked(observation, it),
  );
  const { elsewhere, local, other } = Object.groupBy(unchecked, (member) => {
    const isRemote = listRemoteClients(cluster, member).length > 0;
    if (isRemote && settings.clientHost !== "advertised" && listOwnClients(cluster, member).length === 0)
      return "elsewhere";
    // A sync does not try the endpoints at all.
    if (member.observed?.endpoints === undefined) return "synced";
    const isOnLoopback = parseEndpoints(member.addresses).some(({ host }) => isLocalHost(host));
    return isRemote || isOnLoopback ? "other" : "local";
  });
  return [
    elsewhere &&
      `the client URLs of ${quoteNames(elsewhere)} are not on their peer hosts (${quoteUrls(elsewhere)}), where the client records lead; if clients cannot connect there, publish those URLs with \`quorate token set URL --client-host advertised\`, or set the port with ${SET_PORT}`,
    local &&
      `the client ports of ${quoteNames(local)} are unchecked, and are only advertised as ${quoteUrls(local)}; if clients cannot connect, add each machine's address to --listen-client-urls and --advertise-client-urls`,
    other &&
      `the client ports of ${quoteNames(other)} are unchecked, so a member that runs but does not serve stays in the client records; that is usual with a firewall or client certificates, and \`quorate doctor URL\` checks them from a client's machine`,
  ].filter((warning) => warning !== undefined);
}

function findLeftOutWarnings(cluster: Followed, { published, otherScheme }: SortedTargets): string[] {
  const { members = [], scheme, port } = cluster.observation ?? {};
  const shared = selectSharedEndpoints(published, port);
  const apart = published.filter(
    ({ endpoints }) => endpoints.length > 0 && !endpoints.some((it) => shared.includes(it)),
  );
  const quoteTargets = (targets: readonly ClientTarget[]): string =>
    quoteAll(targets.map(({ id, listed }) => members.find((it) => it.id === id)?.name ?? listed?.name ?? id));
  return [
    otherScheme.length > 0 &&
      `the client records leave out ${quoteTargets(otherScheme)}, because they keep ${published[0]?.endpoints[0]?.scheme ?? scheme} until no member offers it; to change them now, run \`quorate token set URL --client-scheme SCHEME\``,
    shared[0] !== undefined &&
      apart.length > 0 &&
      `client.DOMAIN leaves out ${quoteTargets(apart)}, because it only has the members with an IP address and the client port ${shared[0].port}; the SRV records have them`,
  ].filter((warning) => warning !== false);
}

function quoteNames(members: readonly KnownMember[]): string {
  return quoteAll(members.map(({ name }) => name));
}

function quoteUrls(members: readonly KnownMember[]): string {
  return quoteAll([...new Set(members.flatMap((it) => it.observed?.clientUrls ?? []))]);
}

function quoteAll(texts: readonly string[]): string {
  return truncate(texts.map((text) => JSON.stringify(text)).join(", "), QUOTED_LENGTH_MAX);
}
