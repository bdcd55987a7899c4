/**
 * Decides which cluster a proxy belongs to. An address does not identify a cluster, because a machine that is
 * reinstalled may start a cluster of its own there. So a proxy remembers its cluster's ID. Pure.
 */

import { formatId } from "#etcd-api/proto/member-id.ts";
import type { Member } from "#etcd-core/members/member.ts";
import { isMajority } from "#lib/quorum.ts";

/** A cluster as one of its members describes it. */
export interface Cluster {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
}

/** The result of `GET /members` at a peer URL. */
export type PeerAnswer =
  | { readonly url: string; readonly cluster: Cluster }
  | { readonly url: string; readonly cluster?: undefined; readonly failure: string };

export interface Survey {
  /** The ID that the proxy remembers. There is none before it has chosen, or in the file of an older proxy. */
  readonly clusterId: bigint | undefined;
  /** The answers of the peers that the proxy knows. */
  readonly saved: readonly PeerAnswer[];
  /** The answers of the peers that the SRV records list now, if the proxy uses DNS. */
  readonly listed?: readonly PeerAnswer[];
  /** Whether a signed report has named the cluster. An agent never lets its member found the same cluster again. */
  readonly isReported?: boolean;
  /** The peer URLs with an IP address in place of the host name, because DNS and a member may use either form. */
  readonly addresses?: ReadonlyMap<string, string>;
}

export type Choice =
  | { readonly type: "follow"; readonly cluster: Cluster }
  | { readonly type: "refuse"; readonly problem: string };

/** Chooses the cluster to forward to, or says why there is none. */
export function chooseCluster({ clusterId, saved, listed = [], isReported, addresses }: Survey): Choice {
  const toAddress = (url: string): string => addresses?.get(url) ?? url;
  const savedAddresses = new Set(saved.map(({ url }) => toAddress(url)));
  // Records without a new peer may just be out of date, so they do not show that anybody has moved the cluster.
  const hasMoved = listed.some(({ url }) => !savedAddresses.has(toAddress(url)));
  const seen = describeAnswers([...saved, ...listed], toAddress);

  if (clusterId === undefined) {
    const cluster = countVotes(saved, toAddress) ?? (hasMoved ? countVotes(listed, toAddress) : undefined);
    return cluster === undefined
      ? { type: "refuse", problem: `this proxy cannot tell yet which cluster is its own: ${seen}` }
      : { type: "follow", cluster };
  }
  const cluster =
    findCommonView([...saved, ...listed], clusterId) ??
    (hasMoved ? findUnanimous(listed, toAddress) : undefined);
  const own = `this proxy's cluster ${formatId(clusterId)}`;
  if (cluster === undefined) return { type: "refuse", problem: `no member of ${own} answers: ${seen}` };
  // A cluster shrinks by one member at a time. One that jumps to a single member may be a wiped founder, and following
  // it would make the proxy forget the others.
  const hasJumped = cluster.clusterId === clusterId && cluster.members.length === 1 && !isReported;
  const ownAddresses = new Set(listPeerUrls(cluster).map(toAddress));
  return hasJumped && [...savedAddresses].filter((each) => !ownAddresses.has(each)).length > 1
    ? {
        type: "refuse",
        problem: `a member of ${own} runs without the others, and may have lost its data: ${seen}`,
      }
    : { type: "follow", cluster };
}

/**
 * Whether a majority of the peers has confirmed one cluster, so that the proxy need not wait for the others.
 * @param asked The number of peer URLs, including those that have not answered yet.
 */
export function isConfirmed({ clusterId, saved }: Survey, asked: number): boolean {
  const ids = listRunning(saved).map(({ cluster }) => cluster.clusterId);
  return (clusterId === undefined ? ids : [clusterId]).some((id) =>
    isMajority(ids.filter((each) => each === id).length, asked),
  );
}

/** Returns the reason not to forward to the member that gave this answer, or undefined if it belongs to the cluster. */
export function findMismatch(own: Cluster, answer: PeerAnswer, clientUrl: string): string | undefined {
  if (!isRunning(answer) || answer.cluster.clusterId !== own.clusterId) return describeAnswer(answer);
  // Another program may have taken over a client port that the member has given up.
  if (!answer.cluster.members.some(({ clientUrls }) => clientUrls.includes(clientUrl)))
    return `${answer.url} does not list the client URL ${clientUrl}`;
  // The first member of a cluster that has grown gets the same ID again if it is wiped and founds a cluster of one. The
  // next refresh finds out whether the cluster has really shrunk.
  const isAlone = answer.cluster.members.length === 1 && own.members.length > 1;
  return isAlone ? `${answer.url} runs without the other members` : undefined;
}

type RunningPeer = Extract<PeerAnswer, { cluster: Cluster }>;
type ToAddress = (url: string) => string;

/** A founder that is wiped and started with its old flags has the old ID, but nobody has told it a client URL. */
function isRunning(answer: PeerAnswer): answer is RunningPeer {
  const members = answer.cluster?.members ?? [];
  return members.some(({ peerUrls, clientUrls }) => peerUrls.length > 0 && clientUrls.length > 0);
}

function listRunning(answers: readonly PeerAnswer[]): readonly RunningPeer[] {
  return answers.filter(isRunning);
}

/** Returns the member list that most peers of this cluster report. On a tie, the longer list wins. */
function findCommonView(answers: readonly PeerAnswer[], clusterId: bigint): Cluster | undefined {
  const views = listRunning(answers)
    .map(({ cluster }) => cluster)
    .filter((cluster) => cluster.clusterId === clusterId);
  const listIds = ({ members }: Cluster): string => members.map(({ id }) => id).join();
  const count = (view: Cluster): number => views.filter((each) => listIds(each) === listIds(view)).length;
  return views.toSorted((a, b) => count(b) - count(a) || b.members.length - a.members.length)[0];
}

/** Returns the cluster with the most answers, unless there is a tie, or it may be a member that has started alone. */
function countVotes(answers: readonly PeerAnswer[], toAddress: ToAddress): Cluster | undefined {
  const [winner, runnerUp] = [...Map.groupBy(listRunning(answers), ({ cluster }) => cluster.clusterId)]
    .map(([clusterId, peers]) => ({ clusterId, votes: new Set(peers.map(({ url }) => toAddress(url))) }))
    .toSorted((a, b) => b.votes.size - a.votes.size);
  if (winner === undefined || winner.votes.size === runnerUp?.votes.size) return undefined;
  const cluster = findCommonView(answers, winner.clusterId);
  if (cluster?.members.length !== 1) return cluster;
  const own = new Set([...winner.votes, ...listPeerUrls(cluster).map(toAddress)]);
  return answers.every(({ url }) => own.has(toAddress(url))) ? cluster : undefined;
}

/** Returns the cluster that every listed peer reports, if its members are exactly these peers. */
function findUnanimous(listed: readonly PeerAnswer[], toAddress: ToAddress): Cluster | undefined {
  const toSet = (urls: readonly string[]): string => [...new Set(urls.map(toAddress))].toSorted().join();
  const expected = toSet(listed.map(({ url }) => url));
  const running = listRunning(listed);
  const first = running[0]?.cluster;
  const isUnanimous =
    toSet(running.map(({ url }) => url)) === expected &&
    running.every(
      ({ cluster }) => cluster.clusterId === first?.clusterId && toSet(listPeerUrls(cluster)) === expected,
    );
  return isUnanimous ? first : undefined;
}

export function listPeerUrls({ members }: Cluster): readonly string[] {
  return members.flatMap(({ peerUrls }) => peerUrls).toSorted();
}

/** Describes each peer once. If it was asked by name and by address, an answer says more than a failure. */
function describeAnswers(answers: readonly PeerAnswer[], toAddress: ToAddress): string {
  const peers = new Map([...answers, ...listRunning(answers)].map((each) => [toAddress(each.url), each]));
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
