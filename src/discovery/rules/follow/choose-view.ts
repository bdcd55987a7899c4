/** Decides which of the member lists in a look's answers a token believes. Pure. */
import {
  type Cluster,
  hasStartedOver,
  keepsNames,
  listNames,
  listVoters,
  type RunningPeer,
} from "#etcd-api/peers/choose-cluster.ts";
import { renderMembers } from "#etcd-api/peers/member-json.ts";
import { formatId, withHexId } from "#etcd-api/proto/member-id.ts";
import { isMajority } from "#lib/quorum.ts";
import { listCurrentMembers } from "../current-members.ts";
import {
  type Followed,
  getFollowedId,
  type KnownMember,
  listAddresses,
  listKnownMembers,
} from "./known-members.ts";

/** A list of more members is not believed, because each of them would be asked every ten seconds. */
export const MEMBERS_MAX = 128;

/** A cluster that may be the token's. */
export interface Candidate {
  readonly clusterId: string;
  /** Whether it has another ID than the token's cluster had, as after a restore. */
  readonly isNew: boolean;
  /** Whether most of its members have published the same names as before, and none another. A DNS token does not ask for that. */
  readonly hasSameNames: boolean;
  readonly answers: readonly RunningPeer[];
}

/** Returns the token's own cluster if it answers, or else one that has taken its place and resembles it. */
export function findCandidate(
  cluster: Followed,
  known: readonly KnownMember[],
  running: readonly RunningPeer[],
): Candidate | undefined {
  const ownId = getFollowedId(cluster);
  const voterCount = known.filter(({ isVoter }) => isVoter).length;
  const byId = Map.groupBy(running, (answer) => formatId(answer.cluster.clusterId));
  const own = (byId.get(ownId ?? "") ?? []).filter((it) => !hasStartedOver(it.cluster, voterCount));
  const candidate =
    ownId !== undefined && own.length > 0
      ? { clusterId: ownId, isNew: false, hasSameNames: true, answers: own }
      : undefined;
  if (candidate !== undefined && cluster.kind === "open") return candidate;
  for (const [clusterId, answers] of byId) {
    if (clusterId === ownId) continue;
    const alike = answers.filter((answer) => mayBeRestored(cluster, known, answer));
    if (!hasMajority(known, alike)) continue;
    const named = alike.filter(
      (answer) => hasSameName(cluster, known, answer) && keepsAllNames(cluster, known, answer),
    );
    return {
      clusterId,
      isNew: true,
      hasSameNames: cluster.kind === "dns" || hasMajority(known, named),
      answers,
    };
  }
  return candidate;
}

/**
 * Whether another cluster's answer could come from a restore of ours, which gives it a new ID. It then has the same name
 * at this address, or exactly the same addresses. One address is not enough, because a reinstalled machine would have that.
 */
export function mayBeRestored(
  cluster: Followed,
  known: readonly KnownMember[],
  answer: RunningPeer,
): boolean {
  // Until a DNS token has seen its cluster at an address, it has nothing to compare with.
  if (cluster.kind === "dns" && !hasBelonged(cluster, answer.url)) return true;
  if (hasSameName(cluster, known, answer)) return true;
  const join = (addresses: readonly string[]): string => addresses.toSorted().join();
  const listed = listCurrentMembers(cluster);
  const theirs = answer.cluster.members.flatMap(({ peerUrls }) => listAddresses(cluster, listed, peerUrls));
  return known.length > 1 && join(theirs) === join(known.flatMap(({ addresses }) => addresses));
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

function keepsAllNames(cluster: Followed, known: readonly KnownMember[], answer: RunningPeer): boolean {
  const listed = listCurrentMembers(cluster);
  const ours = known.map(({ name, addresses }) => ({ name, peerUrls: addresses }));
  const theirs = answer.cluster.members.map(({ name, peerUrls }) => ({
    name,
    peerUrls: listAddresses(cluster, listed, peerUrls),
  }));
  return keepsNames(listNames({ members: ours }), listNames({ members: theirs }));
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
export function listFurtherAddresses(cluster: Followed, { answers }: Candidate): readonly string[] {
  if (cluster.kind === "dns") return [];
  const listed = listCurrentMembers(cluster);
  const members = answers.flatMap(({ cluster: view }) =>
    view.members.length > MEMBERS_MAX ? [] : view.members,
  );
  const peerUrls = new Map(members.map((member) => [member.peerUrls.join(), member.peerUrls]));
  return [...new Set([...peerUrls.values()].flatMap((urls) => listAddresses(cluster, listed, urls)))];
}
