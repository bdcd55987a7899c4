/** Turns a cluster's member list into the members that an observation stores, with the endpoints to check. Pure. */
import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import { compareMembers } from "#etcd-api/peers/member-json.ts";
import { withHexId } from "#etcd-api/proto/member-id.ts";
import { isLocalHost } from "#lib/local-host.ts";
import { sortObservedTargets } from "../dns/client-targets.ts";
import { toPublishedCluster } from "../dns/dns-records.ts";
import { type Endpoint, formatEndpoint, parseEndpoints } from "../dns/endpoint.ts";
import { findPresentPort, listOwnClients, toClientEntry } from "./client-entries.ts";
import { type Followed, type KnownMember, listKnownMembers } from "./known-members.ts";
import type { Look } from "./look.ts";
import type { ObservedMember } from "./observation.ts";

type Circumstances = Pick<Look, "names" | "clientPort" | "sync">;

/**
 * Returns the members that the token stands for.
 * @param view Without it, the stored members stay, and only their endpoints follow the token's settings.
 */
export function describeMembers(
  cluster: Followed,
  view: Cluster | undefined,
  look: Circumstances,
): readonly KnownMember[] {
  const before = listKnownMembers(cluster);
  const known = view
    ? listViewMembers(cluster, view).map((it) => carryOver(cluster, before, it, look))
    : before;
  const started = known.filter(({ isVoter, observed }) => isVoter && observed?.clientUrls.length);
  const clients = look.sync === undefined ? started.map((member) => toClientEntry(cluster, member)) : [];
  const { published, otherScheme } = sortObservedTargets(
    {
      ...toPublishedCluster({ ...cluster, observation: undefined }),
      clients,
      scheme: cluster.observation?.scheme,
    },
    look.clientPort,
  );
  const targets = [...published, ...otherScheme];
  return known.map((member) => {
    const target = targets.find(({ id }) => id === member.observed?.id);
    const endpoints = target?.endpoints.map((it) => formatEndpoint({ ...it, host: it.host.toLowerCase() }));
    return { ...member, observed: member.observed && { ...member.observed, endpoints } };
  });
}

/** Returns the host names whose addresses may show that a client URL is on its member's peer host. */
export function listNamesToCompare(cluster: Followed, view: Cluster): readonly string[] {
  const names = listViewMembers(cluster, view)
    .filter((member) => needsAliases(cluster, member))
    .flatMap(({ addresses, observed }) => parseEndpoints([...addresses, ...(observed?.clientUrls ?? [])]))
    .filter(({ host, isAddress }) => !isAddress && !isLocalHost(host))
    .map(({ host }) => host.toLowerCase());
  return [...new Set(names)];
}

function listViewMembers(cluster: Followed, view: Cluster): readonly KnownMember[] {
  return listKnownMembers(cluster, view.members.toSorted(compareMembers).map(withHexId));
}

/** Adds what the list does not say, and what the token has known about this member before. */
function carryOver(
  cluster: Followed,
  before: readonly KnownMember[],
  member: KnownMember,
  { names }: Circumstances,
): KnownMember {
  if (member.observed === undefined) return member;
  const { id, name, peerUrls, clientUrls, isLearner } = member.observed;
  const same = before.find(({ observed }) => observed?.id === id);
  const old = same?.observed;
  const hasIdName = old !== undefined && !old.hasAddressName && !old.isLearner && old.clientUrls.length > 0;
  const observed: ObservedMember = {
    id,
    name,
    peerUrls,
    clientUrls,
    isLearner,
    version: old?.version,
    dbBytes: old?.dbBytes,
    aliasUrls: needsAliases(cluster, member) ? findAliasUrls(member, old, names) : undefined,
    hasAddressName: (member.listed === undefined && !hasIdName) || undefined,
  };
  const previous =
    same ?? before.find(({ addresses }) => addresses.some((url) => member.addresses.includes(url)));
  const presentPort = findPresentPort(cluster, previous, { ...member, observed });
  return { ...member, observed: { ...observed, presentPort } };
}

function needsAliases(cluster: Followed, member: KnownMember): boolean {
  return listOwnClients(cluster, member).every(({ host }) => isLocalHost(host));
}

function findAliasUrls(
  { addresses, observed }: KnownMember,
  old: ObservedMember | undefined,
  names: Look["names"],
): readonly string[] | undefined {
  const resolve = ({ host, isAddress }: Endpoint): readonly string[] | undefined =>
    isAddress ? [host] : names?.get(host.toLowerCase());
  const own = parseEndpoints(addresses).map(resolve);
  const aliases = observed?.clientUrls.filter((url) => {
    const [endpoint] = parseEndpoints([url]);
    if (endpoint === undefined || isLocalHost(endpoint.host)) return false;
    const theirs = resolve(endpoint);
    // A lookup that fails proves nothing.
    if (theirs === undefined || own.includes(undefined)) return old?.aliasUrls?.includes(url);
    return theirs.some((address) => own.some((each) => each?.includes(address)));
  });
  return aliases?.length ? aliases : undefined;
}
