/** Matches the members that a token lists with those that its cluster has, and says where to ask each of them. Pure. */
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { joinHostPort } from "#lib/host-port.ts";
import { type DnsCluster, isComplete, type OpenCluster, type TokenRecord } from "../cluster.ts";
import { findClusterId, listCurrentMembers } from "../current-members.ts";
import { getDnsLabel } from "../dns/dns-label.ts";
import { type Endpoint, parseEndpoints } from "../dns/endpoint.ts";
import type { ObservedMember } from "./observation.ts";

/** A token that can have an observation. A signed token needs none, because its cluster reports. */
export type Followed = OpenCluster | DnsCluster;

/** A member's further peer URLs are not asked. */
const ADDRESSES_MAX = 4;

export interface KnownMember {
  /** The founder or listed member whose host name it has. Undefined if an open token's cluster has added it. */
  readonly listed: ReportedMember | undefined;
  /** Undefined until a list has been believed, and if a DNS token's cluster lacks this member. */
  readonly observed: ObservedMember | undefined;
  readonly name: string;
  readonly isVoter: boolean;
  /** Its peer URLs in the form of `toAddress`. */
  readonly addresses: readonly string[];
}

export function isFollowable(state: TokenRecord | undefined): state is Followed {
  return (state?.kind === "open" || state?.kind === "dns") && isComplete(state);
}

/** Returns the ID of the cluster that the token stands for. It differs from the founders' after a restore. */
export function getFollowedId(cluster: Followed): string | undefined {
  return cluster.observation?.clusterId ?? findClusterId(cluster);
}

/**
 * Returns the members that the token stands for. An open token takes them from its cluster's list, if it has one. A DNS
 * token's list belongs to its owner, so it never stands for anybody else.
 */
export function listKnownMembers(
  cluster: Followed,
  observed: readonly ObservedMember[] = cluster.observation?.members ?? [],
): readonly KnownMember[] {
  const listed = listCurrentMembers(cluster);
  const addresses = new Map(
    [...listed, ...observed].map((member) => [member, listAddresses(cluster, listed, member.peerUrls)]),
  );
  const getAddresses = (member: ReportedMember): readonly string[] => addresses.get(member) ?? [];
  // The scheme is left out, because a member stays the same when its cluster moves to https.
  const listPlaces = (member: ReportedMember): string[] =>
    getAddresses(member).map((url) => url.replace(/^\w+/, ""));
  const byAddress = (own: ReportedMember, other: ReportedMember): boolean =>
    listPlaces(own).some((place) => listPlaces(other).includes(place));
  const tests = cluster.kind === "open" ? [hasSameId, byAddress] : [byAddress, hasSameName];

  const partners = new Map<ReportedMember, ObservedMember>();
  const unmatched = new Set(observed);
  for (const matches of tests)
    for (const own of listed.filter((member) => !partners.has(member))) {
      const partner = [...unmatched].find((other) => matches(own, other));
      if (partner === undefined) continue;
      partners.set(own, partner);
      unmatched.delete(partner);
    }

  const toKnown = (
    own: ReportedMember | undefined,
    other: ObservedMember | undefined,
    asked: ReportedMember,
  ) => ({
    listed: own,
    observed: other,
    name: (other ?? asked).name,
    isVoter: other?.isLearner !== true,
    addresses: getAddresses(asked),
  });
  if (cluster.kind === "dns" || observed.length === 0)
    return listed.map((own) => toKnown(own, partners.get(own), own));
  return [
    ...listed.flatMap((own) => {
      const partner = partners.get(own);
      return partner === undefined ? [] : toKnown(own, partner, partner);
    }),
    ...Array.from(unmatched, (other) => toKnown(undefined, other, other)),
  ];
}

function hasSameId(a: ReportedMember, b: ReportedMember): boolean {
  return a.id === b.id;
}

function hasSameName(a: ReportedMember, b: ReportedMember): boolean {
  return a.name.toLowerCase() === b.name.toLowerCase();
}

/** Returns the peer URLs that can be asked, in the form of `toAddress`. */
export function listAddresses(
  cluster: Followed,
  listed: readonly ReportedMember[],
  peerUrls: readonly string[],
): readonly string[] {
  const all = parseEndpoints(peerUrls).map((endpoint) =>
    toAddress(resolveOwnName(cluster, listed, endpoint)),
  );
  return [...new Set(all)].slice(0, ADDRESSES_MAX);
}

/** Returns one spelling for each peer URL. */
function toAddress({ scheme, host, port }: Endpoint): string {
  return `${scheme}://${joinHostPort(host.toLowerCase(), port)}`;
}

/** Replaces one of the token's own host names with its address, because the service's machine may not resolve our zones. */
function resolveOwnName(cluster: Followed, listed: readonly ReportedMember[], endpoint: Endpoint): Endpoint {
  if (endpoint.isAddress) return endpoint;
  const [label, ...parents] = endpoint.host.toLowerCase().split(".");
  const isInDomain = parents.join(".") === cluster.settings.domain;
  if (!isInDomain && (parents[0] === undefined || parents[0] !== getDnsLabel(cluster))) return endpoint;
  const member = listed.find(({ id, name }) => id === label || (isInDomain && name.toLowerCase() === label));
  const host = parseEndpoints(member?.peerUrls ?? []).find(({ isAddress }) => isAddress)?.host;
  return host === undefined ? endpoint : { ...endpoint, host, isAddress: true };
}
