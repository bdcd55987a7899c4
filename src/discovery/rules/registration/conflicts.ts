/**
 * Detects members that cannot be in the same cluster, and rejects the second of them when it registers. etcd would
 * notice only once the cluster is complete, and then every member would exit. Pure.
 *
 * The error messages do not name the rejected member, because logs, lists and pages show its name next to them.
 */

import { adviseOnTaken, describeRemoval } from "#discovery-api/messages/boot-advice.ts";
import { isLoopbackHost } from "#lib/local-host.ts";
import { type FoundingCluster, listRegisteredVoters, type Protocol, type TokenMember } from "../cluster.ts";
import {
  isLocalOnly,
  isRealAddress,
  type PeerUrl,
  parseKnownUrls,
  toCanonicalUrl,
  toUrlTexts,
} from "../peer-url.ts";
import { rejectRequest } from "../rejection.ts";
import { tokenToV3Name } from "../v3-name.ts";
import { computeDiscoveryMemberId } from "./member-id.ts";

const PROTOCOL_NAMES: Readonly<Record<Protocol, string>> = {
  v2: "a discovery URL (v2)",
  v3: "--discovery-token (v3)",
};

/** The member that is trying to register. */
export interface NewMember {
  readonly id: string;
  readonly protocol: Protocol;
  readonly name: string;
  readonly peerUrls: readonly PeerUrl[];
  /** The client's normalised address. */
  readonly from: string;
  /** The discovery URL that the member's ID was computed from, if known. */
  readonly discoveryUrl: string | undefined;
}

/** @throws RefusedError protocol_mismatch, scheme_mismatch, name_taken, url_taken, loopback_url or discovery_url_mismatch. */
export function checkConflicts(newMember: NewMember, cluster: FoundingCluster): void {
  const members = listRegisteredVoters(cluster);
  // This check comes first, because name and URL conflicts would only mislead a member on the wrong protocol.
  checkSameProtocol(newMember, members);
  for (const member of members) {
    checkNameIsFree(newMember, member, cluster);
    const urls = parseKnownUrls(member.peerUrls);
    checkUrlsAreFree(newMember, member, urls, cluster);
    checkLoopback(newMember, member, urls, cluster);
    checkUrlSpelling(newMember, member);
  }
  if (members[0] === undefined) return;
  checkSchemes(newMember, members[0], cluster);
  if (newMember.protocol === "v3") checkTokenSpelling(newMember, members[0], cluster);
}

/**
 * Rejects a member whose protocol differs from the others'. The two protocols compute different IDs, so mixing them
 * creates two clusters that reject each other.
 * @throws RefusedError protocol_mismatch.
 */
export function checkSameProtocol(
  newMember: Pick<NewMember, "protocol">,
  members: readonly TokenMember[],
): void {
  const other = members.find((member) => member.protocol !== newMember.protocol);
  if (other === undefined) return;
  rejectRequest(
    "protocol_mismatch",
    `${describeMemberByName(other)} used ${PROTOCOL_NAMES[other.protocol]}, not ${PROTOCOL_NAMES[newMember.protocol]}`,
    { advice: "start all members the same way" },
  );
}

/** Compares normalised client addresses. All loopback addresses are one machine. */
export function isSameMachine(a: string, b: string): boolean {
  return a === b || (isLoopbackHost(a) && isLoopbackHost(b));
}

/** Example: `member "infra0"`. */
export function describeMemberByName({ name }: { readonly name: string }): string {
  return `member ${JSON.stringify(name)}`;
}

function checkNameIsFree(newMember: NewMember, member: TokenMember, cluster: FoundingCluster): void {
  if (newMember.name !== member.name) return;
  // With the same peer URLs, only the discovery URL can have changed the ID, for example because the service has moved.
  if (cluster.kind === "open" && toUrlTexts(newMember.peerUrls).join() === member.peerUrls.join())
    rejectRequest(
      "discovery_url_mismatch",
      `${describeMemberByName(member)} has already registered this peer URL, but with another spelling of the discovery URL or token`,
      {
        advice: `${describeRemoval(member)}; do the same for each member that has the old spelling, because etcd derives member IDs from it`,
      },
    );
  rejectRequest("name_taken", `the name ${JSON.stringify(member.name)} is taken by ${member.peerUrls[0]}`, {
    advice:
      cluster.kind === "open"
        ? adviseOnTaken("name", member, isFromSameMachine(newMember, member))
        : "give each member a unique --name",
  });
}

/** @throws RefusedError url_taken. */
export function checkUrlsAreFree(
  newMember: Pick<NewMember, "peerUrls" | "from">,
  member: TokenMember,
  theirs: readonly PeerUrl[],
  cluster: FoundingCluster,
): void {
  const taken = new Set(theirs.map(toCanonicalUrl));
  const clash = newMember.peerUrls.find((url) => taken.has(toCanonicalUrl(url)));
  if (clash === undefined) return;
  rejectRequest("url_taken", `the peer URL ${clash.text} is taken by ${describeMemberByName(member)}`, {
    advice:
      cluster.kind === "open"
        ? adviseOnTaken("url", member, isFromSameMachine(newMember, member))
        : "give each member unique --initial-advertise-peer-urls",
  });
}

function isFromSameMachine({ from }: Pick<NewMember, "from">, member: TokenMember): boolean {
  return from !== "" && isSameMachine(from, member.from);
}

/**
 * Rejects a loopback peer URL if the members are on different machines. That is evident if they register from different
 * addresses, or if one of them advertises an external address. A host name proves nothing, since it may resolve to
 * loopback.
 */
function checkLoopback(
  newMember: NewMember,
  member: TokenMember,
  theirs: readonly PeerUrl[],
  cluster: FoundingCluster,
): void {
  const ours = newMember.peerUrls.find(isLocalOnly);
  const other = theirs.find(isLocalOnly);
  if (ours === undefined && other === undefined) return;
  const known = newMember.from !== "" && member.from !== "";
  const apart = known && !isSameMachine(newMember.from, member.from);
  const reachable = ours === undefined ? newMember.peerUrls.find(isRealAddress) : theirs.find(isRealAddress);
  if (!apart && (reachable === undefined || (ours !== undefined && other !== undefined))) return;
  if (ours !== undefined) {
    const reason = reachable === undefined ? "is on another machine" : `advertises ${reachable.text}`;
    rejectRequest(
      "loopback_url",
      `the peer URL ${ours.text} works only on one machine, but ${describeMemberByName(member)} ${reason}`,
      { advice: "set --initial-advertise-peer-urls to an address that the others can reach" },
    );
  }
  rejectRequest(
    "loopback_url",
    `${describeMemberByName(member)} advertises ${other?.text}, which only its own machine can reach`,
    {
      advice: `${describeRestart(member, cluster)} with --initial-advertise-peer-urls that the others can reach`,
    },
  );
}

/** Says how to correct a member that has already registered. A signed registration replaces its machine's earlier one. */
function describeRestart(member: TokenMember, { kind }: FoundingCluster): string {
  return kind === "open" ? describeRemoval(member) : "restart that member";
}

/** etcd sends the cluster's data to an `http://` peer URL without asking for a certificate, whatever its own flags demand. */
function checkSchemes(newMember: NewMember, first: TokenMember, cluster: FoundingCluster): void {
  const ours = formatSchemes(newMember.peerUrls);
  const theirs = formatSchemes(parseKnownUrls(first.peerUrls));
  if (ours === theirs) return;
  rejectRequest("scheme_mismatch", `${describeMemberByName(first)} advertises ${theirs}, not ${ours}`, {
    advice: `use ${theirs} in --initial-advertise-peer-urls, so that no founder gets the data without TLS; if the mistake is that member's, ${describeRestart(first, cluster)} with ${ours}`,
  });
}

function formatSchemes(urls: readonly PeerUrl[]): string {
  return [...new Set(urls.map(({ scheme }) => scheme))].toSorted().join(" and ");
}

/** IDs hash the discovery URL, so two spellings create two clusters that reject each other. */
function checkUrlSpelling(newMember: NewMember, member: TokenMember): void {
  if (newMember.discoveryUrl === undefined || member.discoveryUrl === undefined) return;
  if (newMember.discoveryUrl === member.discoveryUrl) return;
  rejectRequest(
    "discovery_url_mismatch",
    `${describeMemberByName(member)} uses the discovery URL ${member.discoveryUrl}, not ${newMember.discoveryUrl}`,
    { advice: adviseOnSpelling("URL", member) },
  );
}

/** etcd drops a trailing slash from a v3 token's keys, but not from the text that it hashes, so only the IDs reveal it. */
function checkTokenSpelling(newMember: NewMember, first: TokenMember, { token }: FoundingCluster): void {
  const withSlash = `${tokenToV3Name(token)}/`;
  const hasSlash = computeDiscoveryMemberId(toUrlTexts(newMember.peerUrls), withSlash) === newMember.id;
  if (hasSlash === (computeDiscoveryMemberId(first.peerUrls, withSlash) === first.id)) return;
  rejectRequest(
    "discovery_url_mismatch",
    `${describeMemberByName(first)} uses the token ${hasSlash ? "without" : "with"} a trailing slash`,
    { advice: adviseOnSpelling("--discovery-token", first) },
  );
}

function adviseOnSpelling(setting: string, member: TokenMember): string {
  return `use exactly the same ${setting} on every member, because etcd derives member IDs from it; if the mistake is that member's, ${describeRemoval(member)} with the right one`;
}
