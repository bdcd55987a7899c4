/**
 * Detects members that cannot be in the same cluster, and rejects the second of them when it registers. etcd would
 * notice only once the cluster is complete, and then every member would exit. Pure.
 *
 * The error messages do not name the rejected member, because logs, lists and pages show its name next to them.
 */
import { type Protocol, type TokenMember } from "./cluster.ts";
import {
  isLocalOnly,
  isLoopbackAddress,
  isRealAddress,
  type PeerUrl,
  parseKnownUrls,
  toCanonicalUrl,
} from "./peer-url.ts";
import { rejectRequest } from "./rejection.ts";

const PROTOCOL_NAMES: Readonly<Record<Protocol, string>> = {
  v2: "a discovery URL (v2)",
  v3: "--discovery-token (v3)",
};

/** The member that is trying to register. */
export interface NewMember {
  readonly protocol: Protocol;
  readonly name: string;
  readonly peerUrls: readonly PeerUrl[];
  /** The client's normalised address. */
  readonly from: string;
  /** The discovery URL that the member's ID was computed from, if known. */
  readonly discoveryUrl: string | undefined;
}

/** @throws RefusedError protocol_mismatch, scheme_mismatch, name_taken, url_taken, loopback_url or discovery_url_mismatch. */
export function checkConflicts(newMember: NewMember, members: readonly TokenMember[]): void {
  // This check comes first, because name and URL conflicts would only mislead a member on the wrong protocol.
  checkSameProtocol(newMember, members);
  for (const member of members) {
    checkNameIsFree(newMember, member);
    const urls = parseKnownUrls(member.peerUrls);
    checkUrlsAreFree(newMember, member, urls);
    checkLoopback(newMember, member, urls);
    checkUrlSpelling(newMember, member);
  }
  if (members[0] !== undefined) checkSchemes(newMember, members[0]);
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
  return a === b || (isLoopbackAddress(a) && isLoopbackAddress(b));
}

/** Example: `member "infra0"`. */
export function describeMemberByName({ name }: { readonly name: string }): string {
  return `member ${JSON.stringify(name)}`;
}

function checkNameIsFree(newMember: NewMember, member: TokenMember): void {
  if (newMember.name !== member.name) return;
  rejectRequest("name_taken", `the name ${JSON.stringify(member.name)} is taken by ${member.peerUrls[0]}`, {
    advice: "give each member a unique --name",
  });
}

function checkUrlsAreFree(newMember: NewMember, member: TokenMember, theirs: readonly PeerUrl[]): void {
  const taken = new Set(theirs.map(toCanonicalUrl));
  const clash = newMember.peerUrls.find((url) => taken.has(toCanonicalUrl(url)));
  if (clash === undefined) return;
  rejectRequest("url_taken", `the peer URL ${clash.text} is taken by ${describeMemberByName(member)}`, {
    advice: "give each member unique --initial-advertise-peer-urls",
  });
}

/**
 * Rejects a loopback peer URL if the members are on different machines. That is evident if they register from different
 * addresses, or if one of them advertises an external address. A host name proves nothing, since it may resolve to
 * loopback.
 */
function checkLoopback(newMember: NewMember, member: TokenMember, theirs: readonly PeerUrl[]): void {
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
    { advice: `${describeRestart(member)} with --initial-advertise-peer-urls that the others can reach` },
  );
}

/** Says how to correct a member that has already registered. */
function describeRestart({ protocol, id }: TokenMember): string {
  return protocol === "v3"
    ? "get a new token, and start that member"
    : `delete that member (id ${id}), and start it`;
}

/** etcd sends the cluster's data to an `http://` peer URL without asking for a certificate, whatever its own flags demand. */
function checkSchemes(newMember: NewMember, first: TokenMember): void {
  const ours = formatSchemes(newMember.peerUrls);
  const theirs = formatSchemes(parseKnownUrls(first.peerUrls));
  if (ours === theirs) return;
  rejectRequest("scheme_mismatch", `${describeMemberByName(first)} advertises ${theirs}, not ${ours}`, {
    advice: `use ${theirs} in --initial-advertise-peer-urls, so that no founder gets the data without TLS; if the mistake is that member's, ${describeRestart(first)} with ${ours}`,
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
    { advice: "use exactly the same URL on every member, because etcd derives member IDs from it" },
  );
}
