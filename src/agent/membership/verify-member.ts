/**
 * Finds and verifies the member to which a joining machine sends its password and its member changes
 * (docs/internals/replacement.md, "Trust").
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Member } from "#etcd/members/member.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { MemberConnection } from "#wire/etcd/member-connection.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { classifyClientFailure } from "../member/classify-failure.ts";
import type { ClusterAccess } from "../member/cluster-access.ts";
import type { PeerProbe } from "../member/peer-probe.ts";
import { labelOf, votersOf } from "../rules/decide-join.ts";
import { explainFailure, type Failure } from "../rules/explain-failure.ts";

/** The maximum number of URLs to contact from one list. */
const URLS_MAX = 64;
/** Together, these polls cover several heartbeats. */
const HEARING = { polls: 10, pauseMs: 200 };

export interface Search {
  readonly clusterId: bigint;
  /** From signed reports, or from a member that was verified earlier. */
  readonly peerUrls: readonly string[];
  /** The leader according to a member that was verified earlier. It is used if no member's metrics name a leader. */
  readonly leaderId: bigint | undefined;
  /** A member that was verified but could not serve a survey. It is tried last. */
  readonly failedId: bigint | undefined;
  readonly access: ClusterAccess;
  readonly probe: PeerProbe;
}

/** For each peer URL, the members that it lists or the reason why it does not count. */
type Views = Map<string, readonly Member[] | Failure>;

/**
 * Connects to a verified member, preferably the leader. It does not send the password.
 * @throws the EnvironmentError of `explainAccessFailure`.
 */
export async function verifyMember(search: Search): Promise<MemberConnection> {
  const { clusterId, access } = search;
  const views: Views = new Map();
  // In the first round, only the known addresses vote. Otherwise an impostor could outvote them by listing members of
  // its own.
  const members = await agreedMembers(search, search.peerUrls, views);
  const current = await agreedMembers(search, peerUrlsOf(members), views);
  const agreeing = current.filter(({ peerUrls }) => peerUrls.some((url) => isSame(views.get(url), current)));
  const failures: Failure[] = [];
  for (const { id: memberId, clientUrls } of await candidatesAmong(agreeing, search)) {
    for (const url of clientUrls.slice(0, URLS_MAX)) {
      if (!access.allowsClient(url)) {
        failures.push({ cause: "unreachable", text: `${url} has no TLS for the password` });
        continue;
      }
      const connection = new MemberConnection(url, { ...access, identity: { clusterId, memberId } });
      try {
        await connection.prove();
        return connection;
      } catch (error) {
        connection.close();
        failures.push(classifyClientFailure(error, url));
      }
    }
  }
  // Count the voters that respond, because an etcd that was restarted without a quorum does not even report that it has
  // no leader.
  const answering = votersOf({ members: agreeing }).length;
  const voters = votersOf({ members: current }).length;
  if (answering <= voters / 2) {
    const text = `only ${answering} of ${voters} voting members answer${answering === 1 ? "s" : ""}`;
    const rejections = listFailures(views).filter(({ cause }) => cause === "peer-certificate");
    failures.unshift({ cause: "minority", text }, ...rejections);
  }
  if (failures.length === 0) fail("no voting member that answers has published its client URLs");
  throw explainFailure(failures);
}

/** Lists the failures in sorted order, so that the same failures always give the same log line. */
function listFailures(views: Views): readonly Failure[] {
  return [...views.values()].filter((view) => "cause" in view).toSorted((a, b) => (a.text < b.text ? -1 : 1));
}

/** Asks the peers for their member lists, and returns the list that more than half of those that respond agree on. */
async function agreedMembers(
  { clusterId, probe }: Search,
  peerUrls: readonly string[],
  views: Views,
): Promise<readonly Member[]> {
  const urls = [...new Set(peerUrls)].slice(0, URLS_MAX);
  const ask = async (url: string): Promise<readonly Member[] | Failure> => {
    const view = await probe.members(url);
    if ("cause" in view) return view;
    if (view.clusterId === clusterId) return view.members;
    const text = `${url} belongs to cluster ${formatId(view.clusterId)}, not to the token's cluster ${formatId(clusterId)}`;
    return { cause: "other-cluster", text };
  };
  await Promise.all(urls.map(async (url) => views.set(url, views.get(url) ?? (await ask(url)))));
  const answers = urls.flatMap((url) => {
    const list = views.get(url);
    return list === undefined || "cause" in list ? [] : [{ url, list }];
  });
  if (answers.length === 0) throw explainFailure(listFailures(views));
  // A member with several peer URLs has one vote.
  const known = answers.flatMap(({ list }) => list);
  const areTwins = (...both: string[]): boolean =>
    known.some((member) => both.every((url) => member.peerUrls.includes(url)));
  const votes = answers.filter(
    ({ url, list }, at) =>
      !answers.slice(0, at).some((each) => isSame(each.list, list) && areTwins(each.url, url)),
  );
  const winner = votes.find(
    ({ list }) => votes.filter((each) => isSame(each.list, list)).length > votes.length / 2,
  );
  return (
    winner?.list ??
    fail(
      `${votes.map(({ url }) => url).join(" and ")} disagree about the members`,
      "if that lasts, stop the one that is no longer a member",
    )
  );
}

/**
 * Returns the voters to try, in order. An impostor can copy the member list and claim to lead. So if other members
 * expose their traffic counters, at least one of them must be receiving messages from a candidate.
 */
async function candidatesAmong(members: readonly Member[], search: Search): Promise<readonly Member[]> {
  const first = await search.probe.traffic(members);
  const rank = ({ id }: Member): number => {
    if (id === search.failedId) return -1;
    if (first.get(id)?.isLeader) return 2;
    return id === search.leaderId ? 1 : 0;
  };
  const voters = votersOf({ members }).toSorted((a, b) => rank(b) - rank(a));
  let now = first;
  for (let poll = 0; ; poll++) {
    const heard = voters.filter(({ id }) => {
      const witnesses = [...first].filter(([witness]) => witness !== id);
      const counted = witnesses.map(([witness, { receivedBytes }]) => [
        now.get(witness)?.receivedBytes,
        receivedBytes,
      ]);
      return (
        counted.length === 0 ||
        counted.some(([after, before]) => (after?.get(id) ?? 0) > (before?.get(id) ?? 0))
      );
    });
    const isOver = poll === HEARING.polls;
    if (heard[0] === voters[0] || (isOver && heard.length > 0)) return heard;
    // Followers hear only from the leader, so they cannot vouch for each other.
    if (isOver && ![...now.values()].some(({ isLeader }) => isLeader))
      fail(
        `the leader's /metrics are unavailable to vouch for ${voters.map(labelOf).join(" or ")}`,
        "open the agent's port between the machines, or the client port if the leader has no agent",
      );
    if (isOver) fail(`no other member hears from ${voters.map(labelOf).join(" or ")}`);
    await sleep(HEARING.pauseMs);
    now = await search.probe.traffic(members);
  }
}

/** Whether a peer's answer is this list of members, in any order. */
export function isSame(view: readonly Member[] | Failure | undefined, members: readonly Member[]): boolean {
  return view !== undefined && !("cause" in view) && fingerprint(view) === fingerprint(members);
}

function fingerprint(members: readonly Member[]): string {
  const each = members.map(({ id, peerUrls, clientUrls }) => [
    `${id}`,
    peerUrls.toSorted(),
    clientUrls.toSorted(),
  ]);
  return each
    .map((fields) => JSON.stringify(fields))
    .toSorted()
    .join();
}

export function peerUrlsOf(members: readonly Pick<Member, "peerUrls">[]): readonly string[] {
  return members.flatMap(({ peerUrls }) => peerUrls);
}

function fail(reason: string, advice?: string): never {
  throw new EnvironmentError("unavailable", `cannot reach the cluster: ${reason}`, { advice });
}
