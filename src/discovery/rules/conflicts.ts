/**
 * Detects members that cannot be in the same cluster, and rejects the second of them when it registers. etcd would
 * notice only once the cluster is complete, and then every member would exit. Pure.
 *
 * The error messages do not name the rejected member, because logs, lists and pages show its name next to them.
 */
import { hasRegistered, type Member, type Protocol } from "./cluster.ts";
import { canonicalUrl, isLocalOnly, isLoopbackAddress, knownPeerUrls, type PeerUrl } from "./peer-url.ts";
import { refuse } from "./refusal.ts";

const PROTOCOL_NAMES: Readonly<Record<Protocol, string>> = {
  v2: "a discovery URL (v2)",
  v3: "--discovery-token (v3)",
};

/** The member that is trying to register. */
export interface NewMember {
  readonly protocol: Protocol;
  readonly name: string;
  readonly peerUrls: readonly PeerUrl[];
  /** The client's normalised address. Empty for a declared member. */
  readonly from: string;
  /** The discovery URL that the member's ID was computed from, if known. */
  readonly discoveryUrl: string | undefined;
}

/** @throws RefusedError protocol_mismatch, name_taken, url_taken, loopback_url or discovery_url_mismatch. */
export function refuseConflicts(newMember: NewMember, members: readonly Member[]): void {
  // This check comes first, because name and URL conflicts would only mislead a member on the wrong protocol.
  refuseOtherProtocol(newMember, members);
  for (const member of members) {
    refuseName(newMember, member);
    const urls = knownPeerUrls(member.peerUrls);
    refuseUrls(newMember, member, urls);
    refuseLoopback(newMember, member, urls);
    refuseSpelling(newMember, member);
  }
}

/**
 * The two protocols compute different IDs, so mixing them creates two clusters that reject each other. A declared
 * member may use either protocol for its first registration.
 * @throws RefusedError protocol_mismatch.
 */
export function refuseOtherProtocol(
  newMember: Pick<NewMember, "protocol">,
  members: readonly Member[],
): void {
  const other = members.find((member) => member.protocol !== newMember.protocol && hasRegistered(member));
  if (other === undefined) return;
  refuse(
    "protocol_mismatch",
    `${describeMember(other)} used ${PROTOCOL_NAMES[other.protocol]}, not ${PROTOCOL_NAMES[newMember.protocol]}`,
    { advice: "start all members the same way" },
  );
}

/** Compares normalised client addresses. All loopback addresses are one machine. */
export function sameMachine(a: string, b: string): boolean {
  return a === b || (isLoopbackAddress(a) && isLoopbackAddress(b));
}

/** Example: `member "infra0"`. */
export function describeMember({ name }: Member): string {
  return `member ${JSON.stringify(name)}`;
}

function refuseName(newMember: NewMember, member: Member): void {
  if (newMember.name !== member.name) return;
  refuse("name_taken", `the name ${JSON.stringify(member.name)} is taken by ${member.peerUrls[0]}`, {
    advice: "give each member a unique --name",
  });
}

function refuseUrls(newMember: NewMember, member: Member, theirs: readonly PeerUrl[]): void {
  const taken = new Set(theirs.map(canonicalUrl));
  const clash = newMember.peerUrls.find((url) => taken.has(canonicalUrl(url)));
  if (clash === undefined) return;
  refuse("url_taken", `the peer URL ${clash.text} is taken by ${describeMember(member)}`, {
    advice: "give each member unique --initial-advertise-peer-urls",
  });
}

/**
 * A loopback peer URL works only if all members share a machine. They evidently do not if another member registers from
 * a different address, or advertises an external address. A host name proves nothing, since it may resolve to loopback.
 */
function refuseLoopback(newMember: NewMember, member: Member, theirs: readonly PeerUrl[]): void {
  const ours = newMember.peerUrls.find(isLocalOnly);
  const other = theirs.find(isLocalOnly);
  if (ours === undefined && other === undefined) return;
  const known = newMember.from !== "" && member.from !== "";
  const apart = known && !sameMachine(newMember.from, member.from);
  const reachable = ours === undefined ? newMember.peerUrls.find(isRealAddress) : theirs.find(isRealAddress);
  if (!apart && (reachable === undefined || (ours !== undefined && other !== undefined))) return;
  if (ours !== undefined) {
    const reason = reachable === undefined ? "is on another machine" : `advertises ${reachable.text}`;
    refuse(
      "loopback_url",
      `the peer URL ${ours.text} works only on one machine, but ${describeMember(member)} ${reason}`,
      { advice: "set --initial-advertise-peer-urls to an address that the others can reach" },
    );
  }
  const remedy =
    newMember.from === ""
      ? "declare it with an address that the others can reach"
      : `${member.protocol === "v3" ? "get a new token, and start that member" : `delete that member (id ${member.id}), and start it`} with --initial-advertise-peer-urls that the others can reach`;
  refuse(
    "loopback_url",
    `${describeMember(member)} advertises ${other?.text}, which only its own machine can reach`,
    { advice: remedy },
  );
}

function isRealAddress(url: PeerUrl): boolean {
  return url.reach !== "name" && !isLocalOnly(url);
}

/** IDs hash the discovery URL, so two spellings create two clusters that reject each other. */
function refuseSpelling(newMember: NewMember, member: Member): void {
  if (newMember.discoveryUrl === undefined || member.discoveryUrl === undefined) return;
  if (newMember.discoveryUrl === member.discoveryUrl) return;
  refuse(
    "discovery_url_mismatch",
    `${describeMember(member)} uses the discovery URL ${member.discoveryUrl}, not ${newMember.discoveryUrl}`,
    { advice: "use exactly the same URL on every member, because etcd derives member IDs from it" },
  );
}
