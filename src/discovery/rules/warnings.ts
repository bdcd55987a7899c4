/**
 * Warnings about cluster configurations that can work but are risky. They appear in the status, page and headers.
 * Pure.
 */

import { plural } from "#lib/plural.ts";
import { getQuorum } from "#lib/quorum.ts";
import {
  isComplete,
  isCustom,
  listRegisteredVoters,
  type TokenCluster,
  type TokenMember,
} from "./cluster.ts";
import { getWantedSize, hasReported, listCurrentVoters } from "./current-members.ts";
import { isInOwnDomain } from "./dns/dns-token.ts";
import { getCustomLabel, isHostLabel, isWithin } from "./dns/domain-name.ts";
import { findFollowWarnings } from "./follow/follow-warnings.ts";
import { isFollowable } from "./follow/known-members.ts";
import { formatAuthority, isLocalOnly, type PeerUrl, parseKnownUrls } from "./peer-url.ts";
import { isPaused, PAUSED_WARNING } from "./registration/paused-token.ts";
import { countDropped } from "./registration/remove-member.ts";
import type { Rules } from "./rule-inputs.ts";
import { listProtection } from "./signed/list-protection.ts";
import { getStoredReport } from "./signed/stored-messages.ts";

/** etcd's documentation advises at most seven members: every write waits for a majority of them. */
const SIZE_ADVISED_MAX = 7;

/** Cached, because a cluster is immutable, and every page, status and repeated registration needs its warnings. */
const cache = new WeakMap<TokenCluster, readonly string[]>();

/** Returns the warnings about a cluster's size and voting members. */
export function listTokenWarnings(rules: Rules, cluster: TokenCluster): readonly string[] {
  if (
    cluster.kind === "open" &&
    !cluster.isCustom &&
    cluster.members.length + cluster.removed.length === 0 &&
    !cluster.isPaused
  )
    return findSizeWarnings(cluster.size);
  const warnings = cache.get(cluster) ?? findWarnings(rules, cluster);
  cache.set(cluster, warnings);
  return warnings;
}

function findWarnings(rules: Rules, cluster: TokenCluster): readonly string[] {
  const voters = (cluster.kind === "open" ? listRegisteredVoters(cluster) : listCurrentVoters(cluster)).map(
    withUrls,
  );
  const fault = getStoredReport(cluster)?.health?.healingFault;
  const dropped = cluster.kind === "open" && !isComplete(cluster) ? countDropped(cluster) : 0;
  return [
    ...(isPaused(cluster) ? [PAUSED_WARNING] : []),
    ...(dropped === 0
      ? []
      : [
          `${plural(dropped, "other member")} with --discovery-token had counted the member that was removed, and must register again; restart ${dropped === 1 ? "it" : "them"} with the same settings`,
        ]),
    ...(fault === undefined ? [] : [`a new machine could not replace a member: ${fault}`]),
    ...(isFollowable(cluster) ? findFollowWarnings(rules, cluster) : []),
    ...findSizeWarnings(getWantedSize(cluster)),
    ...findNameWarnings(cluster, voters),
    ...findSchemeWarnings(cluster, voters),
    ...findAddressWarnings(voters),
    ...findHostWarnings(rules, cluster, voters),
    ...(cluster.kind === "dns" ? findShortHostWarnings(voters) : []),
    ...findDiscoveryUrlWarnings(voters),
  ];
}

interface Voter {
  /** Only an open token's members have a protocol. */
  readonly member: Pick<TokenMember, "name" | "peerUrls"> &
    Partial<Pick<TokenMember, "protocol" | "discoveryUrl">>;
  readonly urls: readonly PeerUrl[];
}

function withUrls(member: Voter["member"]): Voter {
  return { member, urls: parseKnownUrls(member.peerUrls) };
}

function quoteNames(voters: readonly Voter[]): string {
  return voters.map(({ member }) => JSON.stringify(member.name)).join(", ");
}

/** Returns `"a" advertises` or `"a", "b" advertise`. */
function describeAdvertisers(voters: readonly Voter[]): string {
  return `${quoteNames(voters)} advertise${voters.length === 1 ? "s" : ""}`;
}

function findSizeWarnings(size: number): string[] {
  const failures = size - getQuorum(size);
  if (size === 1) return ["a cluster of 1 has no fault tolerance; use 3 or 5 members in production"];
  if (size % 2 === 0) {
    return [
      `an even size adds no fault tolerance: ${size} members tolerate ${plural(failures, "failure")}, the same as ${size - 1}; use ${size === 2 ? "" : `${size - 1} or `}${size + 1}`,
    ];
  }
  if (size > SIZE_ADVISED_MAX)
    return [
      `${size} members make every write wait for ${failures + 1} of them; etcd advises at most ${SIZE_ADVISED_MAX}`,
    ];
  return [];
}

export const NO_DNS_NAME =
  "this token has no name in the DNS: to get one, use /new or name the token discovery/LABEL with a lower-case host label";

function findNameWarnings(cluster: TokenCluster, voters: readonly Voter[]): string[] {
  const warnings: string[] = [];
  if (isCustom(cluster) && getCustomLabel(cluster.token) === undefined) warnings.push(NO_DNS_NAME);
  const byLower = new Map<string, Voter>();
  for (const voter of voters) {
    const { name } = voter.member;
    if (name === "") continue;
    const duplicate = byLower.get(name.toLowerCase());
    if (duplicate !== undefined)
      warnings.push(
        `the names ${JSON.stringify(duplicate.member.name)} and ${JSON.stringify(name)} differ only in case, which DNS ignores; rename one member`,
      );
    byLower.set(name.toLowerCase(), voter);
    if (name === "default")
      warnings.push(
        'a member is named "default", so a second member without --name will be rejected; set --name on each member',
      );
    if (/\s/.test(name))
      warnings.push(`the name ${JSON.stringify(name)} contains white space, which can break scripts`);
  }
  if (cluster.settings.domain !== undefined) {
    const unnamed = voters.filter(({ member }) => member.name !== "" && !isHostLabel(member.name));
    if (unnamed.length > 0)
      warnings.push(
        unnamed.length === 1
          ? `${quoteNames(unnamed)} cannot be a host name below ${cluster.settings.domain}: its address record uses its member ID`
          : `${quoteNames(unnamed)} cannot be host names below ${cluster.settings.domain}: their address records use their member IDs`,
      );
  }
  return warnings;
}

function findSchemeWarnings(cluster: TokenCluster, voters: readonly Voter[]): string[] {
  const warnings: string[] = [];
  const filterByScheme = (scheme: string): Voter[] =>
    voters.filter(({ urls }) => urls.some((url) => url.scheme === scheme));
  const http = filterByScheme("http");
  const https = filterByScheme("https");
  if (http.length > 0 && https.length > 0)
    warnings.push(
      `peer URLs mix http (${quoteNames(http)}) and https (${quoteNames(https)}): use one scheme on all members, because SRV records list only one`,
    );
  const addresses = https.filter(({ urls }) =>
    urls.some((url) => url.scheme === "https" && url.reach !== "name" && url.host !== "localhost"),
  );
  // The service never sees the certificates, so this is only a reminder. It is shown only while the cluster is forming,
  // because a healthy cluster could otherwise never get rid of it. Derived certificates always contain the addresses.
  const isForming = !isComplete(cluster) && !hasReported(cluster);
  if (addresses.length > 0 && isForming && !listProtection(cluster, "peer").has("derived"))
    warnings.push(
      `${describeAdvertisers(addresses)} IP addresses with https: each peer certificate needs its IP address as a subject alternative name`,
    );
  const open = http.filter(({ urls }) => urls.some((url) => url.scheme === "http" && url.reach === "public"));
  if (open.length > 0)
    warnings.push(
      `${describeAdvertisers(open)} public addresses without TLS: peer traffic can be read and changed in transit; use https`,
    );
  return warnings;
}

/**
 * The end of the warning about loopback addresses. A local service's pages use it to recognise and hide that warning.
 */
export const ONE_MACHINE_ONLY = "this works only while the whole cluster is on one machine";

function findAddressWarnings(voters: readonly Voter[]): string[] {
  const warnings: string[] = [];
  const local = voters.filter(({ urls }) => urls.some(isLocalOnly));
  if (local.length > 0)
    warnings.push(`${describeAdvertisers(local)} loopback or unspecified addresses: ${ONE_MACHINE_ONLY}`);
  const linkLocal = voters.filter(({ urls }) => urls.some((url) => url.reach === "link-local"));
  if (linkLocal.length > 0)
    warnings.push(
      `${describeAdvertisers(linkLocal)} link-local addresses, which only one network segment can reach`,
    );
  const byHost = Map.groupBy(
    voters.filter(({ urls }) => !urls.some(isLocalOnly)),
    ({ urls }) => urls[0]?.host ?? "",
  );
  for (const [host, sharing] of byHost)
    if (sharing.length > 1)
      warnings.push(`${quoteNames(sharing)} share the host ${host}, and would fail together`);
  const byAuthority = new Map<string, Voter>();
  for (const voter of voters) {
    for (const authority of new Set(voter.urls.map(formatAuthority))) {
      const duplicate = byAuthority.get(authority);
      if (duplicate !== undefined)
        warnings.push(
          `${quoteNames([duplicate, voter])} both advertise ${authority}, one with http and one with https`,
        );
      byAuthority.set(authority, voter);
    }
  }
  return warnings;
}

/**
 * Warns about a peer URL whose host is in one of our zones, because we answer NXDOMAIN unless a token publishes that name. It
 * is only a warning: another token may publish the name, or resolvers may send us only a part of the zone. Once a cluster has
 * reported, its names evidently resolve, so we only warn about names below the token's own domain.
 */
function findHostWarnings(rules: Rules, cluster: TokenCluster, voters: readonly Voter[]): string[] {
  const { zones = [], reservedNames } = rules;
  const isSuspect = ({ host }: PeerUrl): boolean =>
    zones.some((zone) => isWithin(host, zone)) &&
    reservedNames?.has(host) !== true &&
    (!hasReported(cluster) || isInOwnDomain(cluster, host));
  const suspects = voters.filter(({ urls }) => urls.some(isSuspect));
  const example = suspects[0]?.urls.find(isSuspect);
  if (example === undefined) return [];
  return [
    `${describeAdvertisers(suspects)} host names in this service's own zones, such as ${example.host}, for which this token publishes no address: use IP addresses, unless those names resolve elsewhere`,
  ];
}

/** An SRV target is an absolute name, so etcd looks up `infra1.`, which neither the search list nor /etc/hosts completes. */
function findShortHostWarnings(voters: readonly Voter[]): string[] {
  const short = voters.filter(({ urls }) => urls.some(({ host }) => !/[.:]/.test(host)));
  if (short.length === 0) return [];
  return [
    `${describeAdvertisers(short)} host names without a domain, which etcd --discovery-srv usually cannot resolve: use IP addresses or full names`,
  ];
}

function findDiscoveryUrlWarnings(voters: readonly Voter[]): string[] {
  const known = voters.find(({ member }) => member.discoveryUrl !== undefined);
  const unknown = voters.filter(
    ({ member }) => member.protocol === "v2" && member.discoveryUrl === undefined,
  );
  if (known === undefined || unknown.length === 0) return [];
  const isOne = unknown.length === 1;
  const ids = isOne ? `the id of ${quoteNames(unknown)} does` : `the ids of ${quoteNames(unknown)} do`;
  const they = isOne ? "it was" : "they were";
  const nodes = isOne ? "that member was" : "those members were";
  return [
    `${ids} not match ${known.member.discoveryUrl}, the discovery URL of "${known.member.name}": unless ${they} chosen by hand, ${nodes} started with a different URL and the cluster will not form`,
  ];
}
