/** Decides which cluster in a look's answers is the token's, and which of its member lists to believe. Pure. */
import {
  type Cluster,
  hasStartedOver,
  listVoters,
  type RunningPeer,
} from "#etcd-api/peers/choose-cluster.ts";
import { renderMembers } from "#etcd-api/peers/member-json.ts";
import { computeClusterId, formatId, withHexId } from "#etcd-api/proto/member-id.ts";
import { isMajority } from "#lib/quorum.ts";
import { findClusterId, listCurrentMembers } from "../current-members.ts";
import { isInOwnDomain } from "../dns/dns-token.ts";
import { parseEndpoints } from "../dns/endpoint.ts";
import {
  type Followed,
  getFollowedId,
  type KnownMember,
  listAddresses,
  listKnownMembers,
} from "./known-members.ts";
import type { Look } from "./look.ts";

/** A list of more members is not believed, because each of them would be asked every ten seconds. */
export const MEMBERS_MAX = 128;

/**
 * How another cluster than the token's is related to it:
 * - `own`: the token stands for it, whatever its ID.
 * - `moved`: it has the addresses to which a DNS token was moved after it had seen a cluster.
 * - `listed`: it has a DNS token's listed names at the listed addresses.
 * - `alike`: it has the names and addresses that ours had, as after a restore, but also after a rebuild.
 * - `successor`: it only has most of our addresses.
 * - `neighbour`: it has fewer of them.
 */
export type Kinship = "own" | "moved" | "listed" | "alike" | "successor" | "neighbour";

/** A cluster that may be the token's. */
export interface Candidate {
  readonly clusterId: string;
  /** Undefined if it is the cluster that the token has followed so far. */
  readonly kinship: Kinship | undefined;
  readonly answers: readonly RunningPeer[];
}

/** Without Status, a cluster that is `alike` only counts as a restore for this long after the last contact. */
const RESTORE_MS = 7 * 24 * 3_600_000;

/** Returns the token's own cluster if it answers, or else the one that has most of its addresses. */
export function findCandidate(
  cluster: Followed,
  known: readonly KnownMember[],
  running: readonly RunningPeer[],
): Candidate | undefined {
  const own = running.filter((answer) => isOwn(cluster, known, answer));
  const ownId = getFollowedId(cluster) ?? "";
  const candidate = own.length > 0 ? { clusterId: ownId, kinship: undefined, answers: own } : undefined;
  if (own.length === running.length || (candidate !== undefined && cluster.kind === "open")) return candidate;
  const others = Map.groupBy(
    running.filter((answer) => !own.includes(answer)),
    (answer) => formatId(answer.cluster.clusterId),
  );
  const [largest] = [...others].toSorted(([, a], [, b]) => b.length - a.length);
  if (largest === undefined) return candidate;
  const [clusterId, answers] = largest;
  const kinship = findKinship(cluster, known, clusterId, answers);
  // CI rebuilds a DNS token's cluster, and a member of the previous one may still be running.
  return candidate !== undefined && !hasMajority(known, answers)
    ? candidate
    : { clusterId, kinship, answers };
}

/**
 * Whether an answer comes from the cluster that the token has followed so far. Its ID is a hash of its founders' peer URLs,
 * so a static cluster that is founded on the same machines has that ID too.
 */
export function isOwn(cluster: Followed, known: readonly KnownMember[], answer: RunningPeer): boolean {
  const { clusterId, members } = answer.cluster;
  if (formatId(clusterId) !== getFollowedId(cluster)) return false;
  if (hasStartedOver(answer.cluster, known.filter(({ isVoter }) => isVoter).length)) return false;
  if (
    members.some(({ id, name }) => known.some((it) => it.observed?.id === formatId(id) && it.name === name))
  )
    return true;
  const names = compareNames(cluster, known, answer);
  const isRenamed = names.includes("renamed") && !names.includes("same");
  // The IDs of an open token's founders also depend on its URL, so nobody else can have them.
  if (!isRenamed || formatId(clusterId) === findClusterId(cluster)) return true;
  return computeClusterId(members.map(({ id }) => id)) !== clusterId;
}

function findKinship(
  cluster: Followed,
  known: readonly KnownMember[],
  clusterId: string,
  answers: readonly RunningPeer[],
): Kinship {
  const { seenAt, confirmedId } = cluster.observation ?? {};
  const holds = (test: (answer: RunningPeer) => boolean): boolean => hasMajority(known, answers.filter(test));
  const hasNames = (members: readonly KnownMember[], answer: RunningPeer): boolean => {
    const names = compareNames(cluster, members, answer);
    // A token that has never seen its cluster may have missed that it has grown.
    const mayDiffer = seenAt === undefined ? ["renamed"] : ["renamed", "elsewhere"];
    return hasSameName(cluster, members, answer) && !names.some((it) => mayDiffer.includes(it));
  };
  if (clusterId === confirmedId) return "own";
  if ((cluster.kind === "dns" || seenAt === undefined) && holds((it) => usesOwnDomain(cluster, it)))
    return "own";
  if (cluster.kind === "dns") {
    // Until a DNS token has seen its cluster at an address, it has nothing to compare with.
    if (holds(({ url }) => !hasBelonged(cluster, url))) return seenAt === undefined ? "own" : "moved";
    if (holds((answer) => hasNames(listKnownMembers(cluster, []), answer))) return "listed";
  }
  if (holds((answer) => hasNames(known, answer))) return "alike";
  return hasMajority(known, answers) ? "successor" : "neighbour";
}

/**
 * Decides whether the token follows a candidate. If in doubt, it does not, and its owner can confirm the cluster.
 * A `fresh` one is rejected because its Status has shown no trace of a restore.
 */
export function judgeCandidate(
  cluster: Followed,
  { clusterId, kinship }: Candidate,
  { isClaimed, clients, now }: Look,
): "followed" | "superseded" | "rejected" | "fresh" {
  const { state, seenAt, freshId } = cluster.observation ?? {};
  if (kinship === undefined || kinship === "own") return "followed";
  if (kinship === "neighbour") return "rejected";
  if (kinship === "moved" && isClaimed !== true) return "followed";
  // CI founds one cluster after another on the same machines, under the same names. That is no restore.
  if (isClaimed === true || state === "superseded") return "superseded";
  if (kinship === "successor") return "rejected";
  if (kinship === "listed" || seenAt === undefined) return "followed";
  // Each revision takes an entry of Raft's log. A restore keeps the revision and begins a new log, so only a restored
  // cluster can have more revisions than entries.
  const answers = [...(clients?.values() ?? [])];
  const statuses = answers.filter((it) => it.type === "status").filter((it) => it.clusterId === clusterId);
  if (statuses.length > 0) return statuses.some((it) => it.revision > it.raftIndex) ? "followed" : "fresh";
  // A new cluster often gets its users a moment after its start, and then no longer shows its Status.
  if (clusterId === freshId) return "fresh";
  return now - seenAt <= RESTORE_MS && !answers.some(({ type }) => type === "mute") ? "followed" : "rejected";
}

function usesOwnDomain(cluster: Followed, answer: RunningPeer): boolean {
  return answer.cluster.members.some(({ peerUrls }) =>
    parseEndpoints(peerUrls).some(({ host }) => isInOwnDomain(cluster, host.toLowerCase())),
  );
}

function hasBelonged(cluster: Followed, address: string): boolean {
  const { members = [], reached = [], foreign = [] } = cluster.observation ?? {};
  const listed = listCurrentMembers(cluster);
  const named = members.flatMap(({ peerUrls }) => listAddresses(cluster, listed, peerUrls));
  return [...named, ...reached, ...foreign].includes(address);
}

function hasSameName(
  cluster: Followed,
  known: readonly KnownMember[],
  { url, cluster: other }: RunningPeer,
): boolean {
  const listed = listCurrentMembers(cluster);
  const theirs = other.members.find(({ peerUrls }) => listAddresses(cluster, listed, peerUrls).includes(url));
  return known.some(({ name, addresses }) => addresses.includes(url) && name === theirs?.name);
}

/** Compares each member of an answer with ours at the same address. One that has not published its name is left out. */
function compareNames(
  cluster: Followed,
  known: readonly KnownMember[],
  answer: RunningPeer,
): readonly ("same" | "renamed" | "elsewhere")[] {
  const listed = listCurrentMembers(cluster);
  return answer.cluster.members.flatMap(({ name, peerUrls }) => {
    const theirs = listAddresses(cluster, listed, peerUrls);
    const ours = known.find(({ addresses }) => addresses.some((url) => theirs.includes(url)));
    if (ours === undefined) return "elsewhere";
    if (name === "" || ours.name === "") return [];
    return ours.name === name ? "same" : "renamed";
  });
}

function hasMajority(known: readonly KnownMember[], answers: readonly RunningPeer[]): boolean {
  const voters = known.filter(({ isVoter }) => isVoter);
  return isMajority(countAnswering(voters, answers), voters.length);
}

function countAnswering(members: readonly KnownMember[], answers: readonly RunningPeer[]): number {
  const urls = new Set(answers.map(({ url }) => url));
  return members.filter(({ addresses }) => addresses.some((url) => urls.has(url))).length;
}

/**
 * Returns the list that a majority of its own voters gives, word for word. A member that was removed, or that has been cut
 * off, still gives its old list, but it cannot find a majority for it.
 */
export function findBelieved(cluster: Followed, answers: readonly RunningPeer[]): Cluster | undefined {
  const groups = Map.groupBy(
    answers,
    ({ cluster: view }) => `${view.clusterId} ${renderMembers(view.members)}`,
  );
  for (const agreeing of [...groups.values()].toSorted((a, b) => b.length - a.length)) {
    const view = agreeing[0]?.cluster;
    if (view === undefined || view.members.length > MEMBERS_MAX) continue;
    const voters = listKnownMembers(cluster, view.members.map(withHexId)).filter(({ isVoter }) => isVoter);
    // A DNS token cannot ask the voters that it does not list, so a majority of its list is enough.
    const needed = Math.min(voters.length, listVoters(view).length);
    if (isMajority(countAnswering(voters, agreeing), needed)) return view;
  }
  return undefined;
}

/** Returns the addresses that a candidate names, and that must be asked too before its list can be believed. */
export function listFurtherAddresses(cluster: Followed, { kinship, answers }: Candidate): readonly string[] {
  if (cluster.kind === "dns" || kinship === "successor" || kinship === "neighbour") return [];
  const listed = listCurrentMembers(cluster);
  const members = answers.flatMap(({ cluster: view }) =>
    view.members.length > MEMBERS_MAX ? [] : view.members,
  );
  const peerUrls = new Map(members.map((member) => [member.peerUrls.join(), member.peerUrls]));
  return [...new Set([...peerUrls.values()].flatMap((urls) => listAddresses(cluster, listed, urls)))];
}
