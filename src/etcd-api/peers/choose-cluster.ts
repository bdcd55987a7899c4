/**
 * Decides which cluster a proxy belongs to, and whether a member is part of it. An address does not identify a cluster,
 * because a machine that is reinstalled may start a cluster of its own there. So a proxy remembers its cluster's ID. Pure.
 */

import { isMajority } from "#lib/quorum.ts";
import { computeClusterId, formatId } from "../proto/member-id.ts";
import type { Member } from "./member.ts";

/** A cluster as one of its members describes it. */
export interface Cluster {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
}

/** The result of `GET /members` at a peer URL. */
export type PeerAnswer =
  | { readonly url: string; readonly cluster: Cluster }
  | { readonly url: string; readonly cluster?: undefined; readonly failure: string };

/** What a token says about its cluster. */
export interface TokenPeers {
  readonly peerUrls: readonly string[];
  /** Set if somebody follows the cluster for the token. The token then also learns of a restore, so no other ID will do. */
  readonly clusterId?: bigint | undefined;
  /** The ID of the cluster if these members have founded it, or were last seen in it. A restore may have changed it since. */
  readonly foundersId?: bigint | undefined;
  readonly voters?: number | undefined;
}

/** The names of a cluster's members, by peer URL or address. A member that has not published its name is missing. */
export type MemberNames = ReadonlyMap<string, string>;

export interface Survey {
  /** The ID that the proxy remembers. There is none before it has chosen, or in the file of etcd's proxy. */
  readonly clusterId?: bigint | undefined;
  /** How many voters that cluster had when the proxy last saw it. */
  readonly voters?: number | undefined;
  /** The names that its members had then. The file of etcd's proxy has none. */
  readonly names?: MemberNames | undefined;
  /** At the first start, the ID of the cluster if the proxy's token or list names its founders. */
  readonly foundersId?: bigint | undefined;
  /** Whether the proxy has yet to see its cluster. An ID then comes from its token, which alone can tell a restore from a stranger. */
  readonly isFirstStart?: boolean | undefined;
  /** Whether signed reports name the cluster. The proxy then believes them, and draws no conclusions of its own. */
  readonly isReported?: boolean;
  /** The answers of the peers that the proxy knows. */
  readonly saved: readonly PeerAnswer[];
  /** The answers of the peers that the SRV records list now, if the proxy uses DNS. */
  readonly listed?: readonly PeerAnswer[];
  /** The peer URLs with an IP address in place of the host name, because DNS and a member may use either form. */
  readonly addresses?: ReadonlyMap<string, string>;
}

export type Choice =
  | { readonly type: "follow"; readonly cluster: Cluster }
  | { readonly type: "refuse"; readonly problem: string };

/** Chooses the cluster to forward to, or says why there is none. */
export function chooseCluster(survey: Survey): Choice {
  const { clusterId, voters = 0, foundersId, isReported, saved, listed = [], addresses } = survey;
  const toAddress = (url: string): string => addresses?.get(url) ?? url;
  const answers = [...saved, ...listed];
  const decide = (cluster: Cluster | undefined, problem: string): Choice =>
    cluster === undefined
      ? { type: "refuse", problem: `${problem}: ${describeAnswers(answers, toAddress)}` }
      : { type: "follow", cluster };

  if (clusterId === undefined) {
    const savedAddresses = new Set(saved.map(({ url }) => toAddress(url)));
    const newlyListed = listed.filter(({ url }) => !savedAddresses.has(toAddress(url)));
    return decide(
      findView(answers, foundersId) ?? findMajority(saved, toAddress) ?? findMajority(newlyListed, toAddress),
      "this proxy cannot tell yet which cluster is its own",
    );
  }
  const own = `this proxy's cluster ${formatId(clusterId)}`;
  if (isReported) return decide(findView(answers, clusterId), `no member of ${own} answers`);
  const { names = new Map<string, string>() } = survey;
  const renamed = `no member of ${own} answers, and the members at its addresses have other names`;
  const original = answers.filter(({ cluster }) => cluster === undefined || !isFoundedAnew(cluster, names));
  const view = findView(original, clusterId);
  if (view === undefined && original.length < answers.length) return decide(undefined, renamed);
  if (view !== undefined && hasStartedOver(view, voters))
    return decide(undefined, `a member of ${own} runs without the others, and may have lost its data`);
  if (view !== undefined || survey.isFirstStart) return decide(view, `no member of ${own} answers`);
  const successor = findSuccessor(saved, toAddress) ?? findSuccessor(listed, toAddress);
  if (successor === undefined) return decide(undefined, `no member of ${own} answers`);
  const byAddress = (byUrl: MemberNames): MemberNames =>
    new Map([...byUrl].map(([url, name]) => [toAddress(url), name]));
  const isRestored = keepsNames(byAddress(names), byAddress(listNames(successor)));
  return decide(isRestored ? successor : undefined, renamed);
}

/**
 * Whether a cluster with a new ID can be a restore of the one before: no address has a member with another name. The
 * caller must see enough members with names, because a restored member only publishes its name once it runs.
 */
export function keepsNames(before: MemberNames, after: MemberNames): boolean {
  return [...after].every(([address, name]) => (before.get(address) ?? name) === name);
}

export function listNames({
  members,
}: {
  readonly members: readonly Pick<Member, "name" | "peerUrls">[];
}): MemberNames {
  const named = members.filter(({ name }) => name !== "");
  return new Map(named.flatMap(({ name, peerUrls }) => peerUrls.map((url) => [url, name] as const)));
}

/**
 * Returns the reason not to open a connection to the member that gave this answer, or undefined if it is part of the
 * cluster. If the cluster has really changed so much, the next refresh finds that out.
 */
export function findMismatch(own: Cluster, answer: PeerAnswer, clientUrl: string): string | undefined {
  if (!isRunning(answer) || answer.cluster.clusterId !== own.clusterId) return describeAnswer(answer);
  if (isFoundedAnew(answer.cluster, listNames(own))) return `${answer.url} lists members with other names`;
  const { members } = answer.cluster;
  // Another program may have taken over a client port that the member has given up.
  if (!members.some(({ clientUrls }) => clientUrls.includes(clientUrl)))
    return `${answer.url} does not list the client URL ${clientUrl}`;
  return sharesMajority(own, answer.cluster) ? undefined : `${answer.url} runs without the other members`;
}

/** Whether a member's list has most of the cluster's voters. After `--force-new-cluster`, it has the same ID, but not them. */
export function sharesMajority(own: Cluster, { members }: Cluster): boolean {
  const voters = listVoters(own);
  const shared = voters.filter(({ id }) => members.some((member) => member.id === id));
  return isMajority(shared.length, voters.length);
}

/** Whether two members report the same cluster with the same members. */
export function isSameView(a: Cluster, b: Cluster): boolean {
  const listIds = ({ members }: Cluster): string => members.map(({ id }) => id).join();
  return a.clusterId === b.clusterId && listIds(a) === listIds(b);
}

export function listVoters({ members }: Cluster): readonly Member[] {
  return members.filter(({ isLearner }) => !isLearner);
}

export function listPeerUrls({ members }: Cluster): readonly string[] {
  return members.flatMap(({ peerUrls }) => peerUrls).toSorted();
}

export type RunningPeer = Extract<PeerAnswer, { cluster: Cluster }>;
type ToAddress = (url: string) => string;

/**
 * A cluster's ID is a hash of its founders. So if a cluster has grown from one member, and that member is reinstalled,
 * it founds an empty cluster with the same ID. Following it would make the proxy forget the real members. A real cluster
 * loses one voter at a time, so it passes through two on its way from three to one.
 */
export function hasStartedOver(view: Cluster, votersBefore: number): boolean {
  const voterIds = listVoters(view).map(({ id }) => id);
  return votersBefore >= 3 && voterIds.length === 1 && computeClusterId(voterIds) === view.clusterId;
}

/**
 * Founders with the same peer URLs and the same `--initial-cluster-token` get the same IDs, so only their names tell a new
 * cluster from the old one. A member may also be renamed, which is why it takes several members, and all of them.
 */
function isFoundedAnew({ clusterId, members }: Cluster, before: MemberNames): boolean {
  return (
    members.length >= 2 &&
    members.every((member) => !keepsNames(before, listNames({ members: [member] }))) &&
    computeClusterId(members.map(({ id }) => id)) === clusterId
  );
}

/** A wiped founder that restarts with its old flags reports the old cluster ID, but its member list has no client URLs. */
export function isRunning(answer: PeerAnswer): answer is RunningPeer {
  const members = answer.cluster?.members ?? [];
  return members.some(({ peerUrls, clientUrls }) => peerUrls.length > 0 && clientUrls.length > 0);
}

/** Returns the member list that most peers with this ID report. On a tie, the list that has more of these peers as voters wins. */
function findView(answers: readonly PeerAnswer[], clusterId: bigint | undefined): Cluster | undefined {
  const views = answers
    .filter(isRunning)
    .map(({ cluster }) => cluster)
    .filter((cluster) => cluster.clusterId === clusterId);
  const countReports = (view: Cluster): number => views.filter((each) => isSameView(each, view)).length;
  const countKnown = (view: Cluster): number =>
    listVoters(view).filter(({ peerUrls }) => answers.some(({ url }) => peerUrls.includes(url))).length;
  return views.toSorted((a, b) => countReports(b) - countReports(a) || countKnown(b) - countKnown(a))[0];
}

/** Returns the one cluster that a majority of these peers belongs to, by their own answers or by its member list. */
function findMajority(peers: readonly PeerAnswer[], toAddress: ToAddress): Cluster | undefined {
  const asked = new Set(peers.map(({ url }) => toAddress(url)));
  const groups = Map.groupBy(peers.filter(isRunning), ({ cluster }) => cluster.clusterId);
  const winners = [...groups].filter(([, answers]) => {
    const urls = answers.flatMap(({ url, cluster }) => [url, ...listPeerUrls(cluster)]);
    const belonging = new Set(urls.map(toAddress).filter((address) => asked.has(address)));
    return isMajority(belonging.size, asked.size);
  });
  return winners.length === 1 ? findView(peers, winners[0]?.[0]) : undefined;
}

/**
 * Returns the cluster that all these peers report, if its members are exactly these peers, and have published their names. That
 * is what a restore from a snapshot looks like. A single peer is not enough, because a reinstalled member would look the same.
 */
function findSuccessor(peers: readonly PeerAnswer[], toAddress: ToAddress): Cluster | undefined {
  const toSet = (urls: readonly string[]): string => [...new Set(urls.map(toAddress))].toSorted().join();
  const expected = toSet(peers.map(({ url }) => url));
  const running = peers.filter(isRunning);
  const first = running[0]?.cluster;
  if (first === undefined || listVoters(first).length < 2) return undefined;
  if (first.members.some(({ name }) => name === "")) return undefined;
  const isUnanimous =
    toSet(running.map(({ url }) => url)) === expected &&
    running.every(
      ({ cluster }) => cluster.clusterId === first.clusterId && toSet(listPeerUrls(cluster)) === expected,
    );
  return isUnanimous ? first : undefined;
}

/** Describes each peer once. If it was asked by name and by address, an answer says more than a failure. */
function describeAnswers(answers: readonly PeerAnswer[], toAddress: ToAddress): string {
  const peers = new Map(
    [...answers, ...answers.filter(isRunning)].map((each) => [toAddress(each.url), each]),
  );
  return [...peers.values()].map(describeAnswer).join(", ");
}

function describeAnswer(answer: PeerAnswer): string {
  const { url } = answer;
  if (answer.cluster === undefined) return `the peer URL ${url} does not answer (${answer.failure})`;
  const { clusterId, members } = answer.cluster;
  if (!members.some(({ clientUrls }) => clientUrls.length > 0))
    return `${url} is still waiting for its cluster`;
  return `${url} ${members.length === 1 ? "is the only member of" : "belongs to"} cluster ${formatId(clusterId)}`;
}
