/**
 * The rules of a DNS token: a list of members that its owner edits, and that the members only see in DNS. A member with
 * an IP address gets a host name below the token's domain. That name becomes its peer URL, so no edit may change it for
 * as long as the member is listed. Pure.
 */

import type { SettingChange } from "#discovery-api/messages/token-status.ts";
import { plural } from "#lib/plural.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { truncate } from "#lib/truncate.ts";
import { checkSettings, compareSettings, isSameDomain } from "../check-settings.ts";
import { type DnsCluster, type DnsMember, getHostLabel, type TokenCluster } from "../cluster.ts";
import {
  hasAddress,
  isLocalOnly,
  isRealAddress,
  type PeerUrl,
  parsePeerUrl,
  parseStoredUrl,
  toCanonicalUrl,
} from "../peer-url.ts";
import { describeMemberByName } from "../registration/conflicts.ts";
import { rejectRequest } from "../rejection.ts";
import type { ListEdit, ListedMember, MemberEdit } from "../requests.ts";
import type { Rules } from "../rule-inputs.ts";
import type { TokenSettings } from "../settings.ts";
import { getGeneratedLabel } from "./dns-label.ts";
import { CLIENT_LABEL, DOMAIN_LENGTH_MAX, HOST_LABELS_MAX, isHostLabel, isWithin } from "./domain-name.ts";

/** Fits a scheme, the longest host name and a port. */
const URL_LENGTH_MAX = 270;
/** A longer member list is cut in an error message, because anybody with the URL can request that message. */
const QUOTED_LIST_LENGTH_MAX = 2000;

/** Cached, because every new member is compared with all the others. */
const parsedUrls = new WeakMap<DnsMember, PeerUrl>();

export interface EditedMember {
  readonly change: "added" | "moved" | "unchanged" | "removed";
  /** The member after the edit, or the member that was removed. */
  readonly member: DnsMember;
  /** A moved member as it was before. */
  readonly previous?: DnsMember;
}

export interface EditedList extends EditedMember {
  /** It is the input object itself if nothing has changed. */
  readonly cluster: DnsCluster;
}

export interface ReplacedList extends Pick<EditedList, "cluster"> {
  /** The members that were removed, moved and added, in this order. */
  readonly members: readonly EditedMember[];
  readonly settings: readonly SettingChange[];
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
  checkCount(size, listed);
  return listed.reduce((cluster, member) => addMember(rules, cluster, member).cluster, empty);
}

/**
 * Adds, moves or removes a member. Uses one index, unless nothing changes.
 * @throws RefusedError like `createDnsToken`, or member_unknown, member_moved, too_many_members.
 */
export function editMemberList(rules: Rules, cluster: DnsCluster, edit: MemberEdit): EditedList {
  const { name, peerUrl, shownUrl } = edit;
  const existing = cluster.members.find((member) => member.name === name);
  if (shownUrl !== undefined && existing?.peerUrl === peerUrl)
    return { change: "unchanged", member: existing ?? { name, peerUrl: shownUrl }, cluster };
  if (shownUrl) checkNotEdited(existing ?? rejectUnknownName(cluster, name), shownUrl);
  if (peerUrl === undefined) return removeMember(cluster, existing ?? rejectUnknownName(cluster, name));
  if (existing !== undefined && shownUrl !== "") return moveMember(cluster, existing, peerUrl);
  return addMember(rules, cluster, { name, peerUrl });
}

function checkNotEdited(member: DnsMember, shownUrl: string): void {
  if (member.peerUrl === shownUrl) return;
  rejectRequest(
    "member_moved",
    `somebody has moved ${describeMemberByName(member)} to ${member.peerUrl} since you opened the page`,
    {
      advice: "send the form again if your edit still applies",
    },
  );
}

/** Returns how a member differs from what a page has shown, or undefined if it is on neither. See `MemberEdit.shownUrl`. */
export function compareWithShown(
  cluster: DnsCluster,
  name: string,
  shownUrl: string,
): EditedMember | undefined {
  const member = cluster.members.find((each) => each.name === name);
  if (shownUrl === "") return member && { change: "added", member };
  // Both values come from a link, so they must not put other text into the steps.
  const previous = { ...member, name, peerUrl: parseStoredUrl(shownUrl).text };
  if (member === undefined) return isHostLabel(name) ? { change: "removed", member: previous } : undefined;
  return { change: member.peerUrl === shownUrl ? "unchanged" : "moved", member, previous };
}

/**
 * Replaces the whole list, and the settings that the edit names. Only the final list has to be valid, so members can swap
 * addresses. A member that stays as it is passes without a check, because a later rule or a lower limit must not make
 * its owner's repeated request fail. Uses one index, unless nothing changes.
 * @throws RefusedError like `editMemberList` and `checkSettings`.
 */
export function replaceMemberList(rules: Rules, before: DnsCluster, edit: ListEdit): ReplacedList {
  checkNotEmpty(edit.members);
  checkCount(edit.size, edit.members);
  const settings = replaceSettings(rules, before.settings, edit.settings);
  const { kept, moves, additions, dropped } = compareLists(before.members, edit.members);
  checkDropped(dropped);

  const checked = [...kept];
  const moved = moves.map(({ previous, peerUrl }): EditedMember => {
    const member = checkMove(before, previous, peerUrl, checked);
    checked.push(member);
    return { change: "moved", member, previous };
  });
  // The members keep their places, so that the order of the request changes nothing.
  const members = before.members.flatMap((old) => checked.find(({ name }) => name === old.name) ?? []);
  let cluster: DnsCluster = { ...before, settings, members };
  for (const listed of additions) cluster = addMember(rules, cluster, listed).cluster;

  const changes = [
    ...dropped.map((member): EditedMember => ({ change: "removed", member })),
    ...moved,
    ...additions.map((member): EditedMember => ({ change: "added", member })),
  ];
  const settingChanges = compareSettings(before.settings, settings);
  const isUnchanged = changes.length === 0 && settingChanges.length === 0;
  return { cluster: isUnchanged ? before : cluster, members: changes, settings: settingChanges };
}

/** Matches the members by name. DNS ignores the case of letters, so another spelling is still the same member. */
function compareLists(stored: readonly DnsMember[], listed: readonly ListedMember[]) {
  const unmatched = new Map(stored.map((member) => [member.name.toLowerCase(), member]));
  const kept: DnsMember[] = [];
  const moves: { previous: DnsMember; peerUrl: string }[] = [];
  const additions: ListedMember[] = [];
  for (const { name, peerUrl } of listed) {
    const previous = unmatched.get(name.toLowerCase());
    // A name that is listed twice becomes an addition, which `checkName` rejects.
    unmatched.delete(name.toLowerCase());
    if (previous === undefined) additions.push({ name, peerUrl });
    else if (previous.peerUrl === peerUrl) kept.push(previous);
    else moves.push({ previous, peerUrl });
  }
  return { kept, moves, additions, dropped: [...unmatched.values()] };
}

/** A script may send an incomplete list by mistake. Running members would then lose their DNS names, and their quorum. */
function checkDropped(dropped: readonly DnsMember[]): void {
  if (dropped.length <= 1) return;
  rejectRequest(
    "bad_member",
    `the list lacks ${plural(dropped.length, "member")} (${formatNames(dropped)}), but one request may only remove one`,
    {
      advice:
        "check that the list is complete; if those members have left the cluster, remove each with DELETE URL/members/NAME or `quorate token remove-member`, and send the list again",
    },
  );
}

/** The domain is in every peer URL, so it cannot change. Repeating it is fine, so a script can resend its `/new` body. */
function replaceSettings(rules: Rules, stored: TokenSettings, named: TokenSettings): TokenSettings {
  if ("domain" in named && !isSameDomain(stored, named))
    rejectRequest("bad_domain", `this token's domain cannot be changed to ${quote(named.domain ?? "")}`, {
      advice: "leave out `domain`, or create another token for that domain",
    });
  return { ...checkSettings(rules, { ...stored, ...named, domain: undefined }), domain: stored.domain };
}

/** @throws RefusedError bad_member. */
export function checkNotEmpty(listed: readonly ListedMember[]): void {
  if (listed.length > 0) return;
  rejectRequest("bad_member", "the request lists no member", {
    advice: "send member=NAME=PEER_URL for each member, such as member=infra0=http://10.0.1.10:2380",
  });
}

function checkCount(size: number, listed: readonly ListedMember[]): void {
  if (listed.length === size) return;
  rejectRequest(
    "bad_member",
    `the size is ${size}, but the request lists ${plural(listed.length, "member")}`,
    {
      advice:
        "list every member, and leave out the size; for members that register with a discovery URL, send /new a size and no list",
    },
  );
}

/**
 * Only a DNS token can be edited. Every member of an open token knows the token's URL, so if that were enough for an edit, any
 * member could redirect the cluster and its clients.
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
  checkUrl(cluster, peerUrl, others);
  const member = { name, peerUrl };
  return { change: "added", member, cluster: { ...cluster, members: [...others, member] } };
}

function moveMember(cluster: DnsCluster, previous: DnsMember, peerUrl: string): EditedList {
  if (previous.peerUrl === peerUrl) return { change: "unchanged", member: previous, cluster };
  const others = cluster.members.filter((each) => each !== previous);
  const member = checkMove(cluster, previous, peerUrl, others);
  const members = cluster.members.map((each) => (each === previous ? member : each));
  return { change: "moved", member, previous, cluster: { ...cluster, members } };
}

/** Returns the member at its new URL. */
function checkMove(
  cluster: DnsCluster,
  previous: DnsMember,
  peerUrl: string,
  others: readonly DnsMember[],
): DnsMember {
  const url = checkUrl(cluster, peerUrl, others);
  if (!hasAddress(url) && hasAddress(parseMemberUrl(previous)))
    rejectRequest(
      "bad_member",
      `${describeMemberByName(previous)} cannot move to the host name ${url.host}, because the name by which its peers know it would have no address`,
      { advice: "give the new machine's IP address" },
    );
  return { ...previous, peerUrl };
}

function removeMember(cluster: DnsCluster, member: DnsMember): EditedList {
  const others = cluster.members.filter((each) => each !== member);
  if (others.length === 0)
    rejectRequest("bad_member", `${describeMemberByName(member)} is the last one, and cannot be removed`, {
      advice: "add another member first, or delete the token if its cluster is gone",
    });
  return { change: "removed", member, cluster: { ...cluster, members: others } };
}

export function parseMemberUrl(member: DnsMember): PeerUrl {
  const url = parsedUrls.get(member) ?? parseStoredUrl(member.peerUrl);
  parsedUrls.set(member, url);
  return url;
}

function rejectUnknownName(cluster: DnsCluster, name: string): never {
  return rejectRequest("member_unknown", `the token has no member named ${quote(name)}`, {
    advice: `its members are ${formatNames(cluster.members)}`,
  });
}

function formatNames(members: readonly DnsMember[]): string {
  return truncate(members.map(({ name }) => name).join(", "), QUOTED_LIST_LENGTH_MAX);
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
  if (label === CLIENT_LABEL)
    rejectRequest("bad_member", `the name ${quote(name)} is reserved for the addresses of all members`, {
      advice: "choose another name for the member",
    });
  if (cluster.settings.domain === undefined) return;
  const host = `${label}.${cluster.settings.domain}`;
  if (host.length > DOMAIN_LENGTH_MAX || reservedNames?.has(host) === true)
    rejectRequest("bad_member", `the host name ${host} is too long, or belongs to a name server or zone`, {
      advice: "choose another name for the member",
    });
}

/** etcd skips an SRV record that it cannot resolve, and founds a smaller cluster, so every URL must be one that we can publish. */
function checkUrl(cluster: DnsCluster, text: string, others: readonly DnsMember[]): PeerUrl {
  if (text.length > URL_LENGTH_MAX || text.includes(","))
    rejectRequest("bad_member", `the peer URL ${quote(text)} is too long, or is a list`, {
      advice: "give each member one URL, such as http://10.0.1.10:2380",
    });
  const url = parsePeerUrl(text);
  if (url.reach === "unspecified" || url.host.includes("%") || url.host.split(".").length > HOST_LABELS_MAX)
    rejectRequest("bad_member", `the host of ${text} cannot be published in DNS`, {
      advice: "give an address at which the other machines reach this member",
    });
  if (isInOwnDomain(cluster, url.host))
    rejectRequest("bad_member", `${url.host} is in this token's own domain, so it would have no address`, {
      advice: "give the machine's IP address, which the service then publishes under the member's name",
    });
  for (const other of others) checkCompatible(url, other);
  return url;
}

/** Whether a host name is at any depth below one of the token's domains, where only its members' own labels have addresses. */
export function isInOwnDomain(cluster: TokenCluster, host: string): boolean {
  const { domain } = cluster.settings;
  if (domain !== undefined && isWithin(host, domain)) return true;
  // A generated label is random, so no other name contains it by chance.
  const label = getGeneratedLabel(cluster);
  return label !== undefined && host.split(".").includes(label);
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
  const isByName = domain === cluster.settings.domain && isHostLabel(member.name);
  return `${url.scheme}://${isByName ? member.name.toLowerCase() : getHostLabel(member)}.${domain}:${url.port}`;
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
      advice: `start every member with --discovery-srv ${quoteForShell(domain)} instead, or without DNS with --initial-cluster ${quoteForShell(truncate(values.join(","), QUOTED_LIST_LENGTH_MAX))}`,
    },
  );
}
