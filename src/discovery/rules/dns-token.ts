/**
 * The rules of a DNS token: a list of members that its owner edits, and that the members only see in DNS. A member with
 * an IP address gets a host name below the token's domain. That name becomes its peer URL, so no edit may change it for
 * as long as the member is listed. Pure.
 */
import { plural } from "#lib/plural.ts";
import { truncate } from "#lib/truncate.ts";
import type { DnsCluster, DnsMember, TokenCluster } from "./cluster.ts";
import { describeMemberByName } from "./conflicts.ts";
import { DOMAIN_LENGTH_MAX, HOST_LABELS_MAX, isHostLabel } from "./domain-name.ts";
import {
  hasAddress,
  isLocalOnly,
  isRealAddress,
  type PeerUrl,
  parsePeerUrl,
  toCanonicalUrl,
} from "./peer-url.ts";
import { rejectRequest } from "./rejection.ts";
import type { ListedMember, MemberEdit } from "./requests.ts";
import type { Rules } from "./rule-inputs.ts";

/** Fits a scheme, the longest host name and a port. */
const URL_LENGTH_MAX = 270;
/** A longer member list is cut in an error message, because anybody with the URL can request that message. */
const QUOTED_LIST_LENGTH_MAX = 2000;

/** Cached, because every new member is compared with all the others. */
const parsedUrls = new WeakMap<DnsMember, PeerUrl>();

export interface EditedList {
  /** It is the input object itself if nothing has changed. */
  readonly cluster: DnsCluster;
  readonly change: "added" | "moved" | "unchanged" | "removed";
  /** The member after the edit, or the member that was removed. */
  readonly member: DnsMember;
  /** A moved member as it was before. */
  readonly previous?: DnsMember;
}

/**
 * Lists the members in a new DNS token.
 * @throws RefusedError bad_member, name_taken, url_taken, loopback_url, value_malformed.
 */
export function createDnsToken(
  rules: Rules,
  empty: DnsCluster,
  size: number,
  listed: readonly ListedMember[],
): DnsCluster {
  if (listed.length !== size)
    rejectRequest(
      "bad_member",
      `the size is ${size}, but the request lists ${plural(listed.length, "member")}`,
      {
        advice:
          "list every member for --discovery-srv, or none if they are going to register with the discovery URL",
      },
    );
  return listed.reduce((cluster, member) => addMember(rules, cluster, member).cluster, empty);
}

/**
 * Adds, moves or removes a member. Uses one index, unless nothing changes.
 * @throws RefusedError like `createDnsToken`, or member_unknown, too_many_members.
 */
export function editMemberList(rules: Rules, cluster: DnsCluster, { name, peerUrl }: MemberEdit): EditedList {
  const existing = cluster.members.find((member) => member.name === name);
  if (peerUrl === undefined) return removeMember(cluster, existing ?? rejectUnknownName(cluster, name));
  if (existing !== undefined) return moveMember(rules, cluster, existing, peerUrl);
  return addMember(rules, cluster, { name, peerUrl });
}

/**
 * Every member of an open token has its URL, so an edit would let any of them redirect the cluster and its clients.
 * @throws RefusedError not_editable.
 */
export function requireEditable(cluster: TokenCluster): DnsCluster {
  if (cluster.kind === "dns") return cluster;
  if (cluster.kind === "signed")
    rejectRequest(
      "not_editable",
      "a signed token cannot be edited, because it lists what its cluster reports",
      {
        advice: "change the cluster with `quorate join` and `quorate leave`",
      },
    );
  return rejectRequest(
    "not_editable",
    "an open token cannot be edited, because it lists the members that registered",
    {
      advice: "for a list that you can edit, create a DNS token with /new?member=NAME=URL for each member",
    },
  );
}

function addMember(rules: Rules, cluster: DnsCluster, { name, peerUrl }: ListedMember): EditedList {
  const others = cluster.members;
  if (others.length >= rules.maxSize)
    rejectRequest(
      "too_many_members",
      `the token lists ${plural(others.length, "member")}, and this service allows ${rules.maxSize}`,
      {
        advice: "remove a member first, or ask the operator to raise --max-size",
      },
    );
  checkName(rules, cluster, name);
  checkUrl(rules, cluster, peerUrl, others);
  const member = { name, peerUrl };
  return { change: "added", member, cluster: { ...cluster, members: [...others, member] } };
}

function moveMember(rules: Rules, cluster: DnsCluster, previous: DnsMember, peerUrl: string): EditedList {
  if (previous.peerUrl === peerUrl) return { change: "unchanged", member: previous, cluster };
  const others = cluster.members.filter((each) => each !== previous);
  const url = checkUrl(rules, cluster, peerUrl, others);
  if (!hasAddress(url) && hasAddress(parseMemberUrl(previous)))
    rejectRequest(
      "bad_member",
      `${describeMemberByName(previous)} cannot move to the host name ${url.host}, because the name by which its peers know it would have no address`,
      { advice: "give the new machine's IP address" },
    );
  const member = { ...previous, peerUrl };
  const members = cluster.members.map((each) => (each === previous ? member : each));
  return { change: "moved", member, previous, cluster: { ...cluster, members } };
}

function removeMember(cluster: DnsCluster, member: DnsMember): EditedList {
  const others = cluster.members.filter((each) => each !== member);
  if (others.length === 0)
    rejectRequest("bad_member", `${describeMemberByName(member)} is the last one, and cannot be removed`, {
      advice: "add another member first, or delete the token if its cluster is gone",
    });
  return { change: "removed", member, cluster: { ...cluster, members: others } };
}

function parseMemberUrl(member: DnsMember): PeerUrl {
  const url = parsedUrls.get(member) ?? parsePeerUrl(member.peerUrl);
  parsedUrls.set(member, url);
  return url;
}

function rejectUnknownName(cluster: DnsCluster, name: string): never {
  const names = cluster.members.map((member) => member.name);
  return rejectRequest("member_unknown", `the token has no member named ${quote(name)}`, {
    advice: `its members are ${truncate(names.join(", "), QUOTED_LIST_LENGTH_MAX)}`,
  });
}

function checkName({ reservedNames }: Rules, cluster: DnsCluster, name: string): void {
  if (!isHostLabel(name))
    rejectRequest("bad_member", `the name ${quote(name)} cannot be part of a host name`, {
      advice: "use up to 63 letters, digits and hyphens, with no hyphen at either end",
    });
  const label = name.toLowerCase();
  const holder = cluster.members.find(
    (each) => each.hostLabel === label || each.name.toLowerCase() === label,
  );
  if (holder !== undefined)
    rejectRequest(
      "name_taken",
      `the name ${quote(name)} is taken by ${describeMemberByName(holder)} at ${holder.peerUrl}`,
      {
        advice: "give each member a name of its own; DNS ignores the case of letters",
      },
    );
  if (cluster.settings.domain === undefined) return;
  const host = `${label}.${cluster.settings.domain}`;
  if (host.length > DOMAIN_LENGTH_MAX || reservedNames?.has(host) === true)
    rejectRequest("bad_member", `the host name ${host} is too long, or belongs to a name server or zone`, {
      advice: "choose another name for the member",
    });
}

/** etcd skips an SRV record that it cannot resolve, and founds a smaller cluster, so every URL must be one that we can publish. */
function checkUrl(rules: Rules, cluster: DnsCluster, text: string, others: readonly DnsMember[]): PeerUrl {
  if (text.length > URL_LENGTH_MAX || text.includes(","))
    rejectRequest("bad_member", `the peer URL ${quote(text)} is too long, or is a list`, {
      advice: "give each member one URL, such as http://10.0.1.10:2380",
    });
  const url = parsePeerUrl(text);
  const labels = url.host.split(".");
  if (url.reach === "unspecified" || url.host.includes("%") || labels.length > HOST_LABELS_MAX)
    rejectRequest("bad_member", `the host of ${text} cannot be published in DNS`, {
      advice: "give an address at which the other machines reach this member",
    });
  const isOwnDomain = (name: readonly string[]): boolean =>
    name.join(".") === cluster.settings.domain ||
    (name.length > 0 && name[0] === rules.getDnsLabel?.(cluster));
  if (isOwnDomain(labels) || isOwnDomain(labels.slice(1)))
    rejectRequest("bad_member", `${url.host} is in this token's own domain, so it would have no address`, {
      advice: "give the machine's IP address, which the service then publishes under the member's name",
    });
  for (const other of others) checkCompatible(url, other);
  return url;
}

function checkCompatible(url: PeerUrl, other: DnsMember): void {
  const theirs = parseMemberUrl(other);
  const clash = `${url.text} conflicts with ${describeMemberByName(other)} at ${theirs.text}`;
  if (url.scheme !== theirs.scheme)
    rejectRequest("bad_member", clash, {
      advice: "use the same scheme for all members, because etcd misreads a mix of SRV records",
    });
  if (toCanonicalUrl(url) === toCanonicalUrl(theirs))
    rejectRequest("url_taken", clash, { advice: "give each member its own address or port" });
  if ([url, theirs].some(isLocalOnly) && [url, theirs].some(isRealAddress))
    rejectRequest("loopback_url", clash, {
      advice: "use loopback addresses for all members or for none, because other machines cannot reach them",
    });
}

function quote(text: string): string {
  return JSON.stringify(truncate(text, URL_LENGTH_MAX));
}

// ---- what members see

/**
 * Returns a member's peer URL as etcd reads it from the SRV records, such as `http://infra0.DOMAIN:2380`.
 * @param domain Undefined if this front end serves no DNS. The result is then the listed URL.
 */
export function getPublishedUrl(cluster: DnsCluster, member: DnsMember, domain: string | undefined): string {
  const url = parseMemberUrl(member);
  if (domain === undefined || !hasAddress(url)) return member.peerUrl;
  return `${url.scheme}://${getHostLabel(cluster, member, domain)}.${domain}:${url.port}`;
}

/** Returns the first label of a member's host name. */
export function getHostLabel(cluster: DnsCluster, member: DnsMember, domain: string | undefined): string {
  const name = member.name.toLowerCase();
  return domain === cluster.settings.domain ? name : (member.hostLabel ?? name);
}

/**
 * Keeps etcd's discovery protocols away from a DNS token. They must fail when etcd reads the size, because an etcd that
 * has seen a full list becomes a proxy, whatever happens to its registration.
 * @throws RefusedError dns_only.
 */
export function rejectDiscovery(cluster: DnsCluster, domain = cluster.settings.domain ?? "DOMAIN"): never {
  const values = cluster.members.map(({ name, peerUrl }) => `${name}=${peerUrl}`);
  return rejectRequest(
    "dns_only",
    "this is a DNS token, with which nobody registers (?status shows its list)",
    {
      advice: `start every member with --discovery-srv ${domain} instead, or without DNS with --initial-cluster ${truncate(values.join(","), QUOTED_LIST_LENGTH_MAX)}`,
    },
  );
}
