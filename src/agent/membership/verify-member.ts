/**
 * Finds and verifies the member to which a joining machine sends its password and its member changes
 * (docs/internals/replacement.md, "Trust").
 */

import { setTimeout as sleep } from "node:timers/promises";
import {
  fingerprintMembers,
  formatMemberLabel,
  listMemberPeerUrls,
  listVoters,
} from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import type { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { EnvironmentError } from "#lib/errors.ts";
import { isMajority } from "#lib/quorum.ts";
import { parseDialTarget } from "#net/client/dial-target.ts";
import {
  type ClusterAccess,
  classifyClientFailure,
  openMember,
  verifyOrClose,
} from "../member/cluster-access.ts";
import type { PeerProbe } from "../member/peer-probe.ts";
import { isLocalUrl } from "../rules/contact.ts";
import { type AccessFailure, explainAccessFailure } from "../rules/membership/explain-access-failure.ts";

/** The maximum number of URLs to contact from one list. */
const URLS_MAX = 64;
/** How often to read the traffic counters, and the pause in between. Together, the polls span several heartbeats. */
const TRAFFIC_POLLING = { polls: 10, pauseMs: 200 };

export interface MemberSearch {
  readonly clusterId: string;
  /** From signed reports, or from a member that was verified earlier. */
  readonly peerUrls: readonly string[];
  /** The leader according to a member that was verified earlier. It is used if no member's metrics name a leader. */
  readonly leaderId: string | undefined;
  /** A member that was verified but could not serve a survey. It is tried last. */
  readonly failedId: string | undefined;
  readonly access: ClusterAccess;
  readonly probe: PeerProbe;
}

/** For each peer URL, the members that it lists or the reason why it does not count. */
type Views = Map<string, readonly ReportedMember[] | AccessFailure>;

/**
 * Connects to a verified member, preferably the leader. It does not send the password.
 * @throws the EnvironmentError of `explainAccessFailure`.
 */
export async function verifyMember(search: MemberSearch): Promise<MemberConnection> {
  const { clusterId, access } = search;
  const views: Views = new Map();
  // In the first round, only the known addresses vote. Otherwise an impostor could outvote them by listing members of
  // its own.
  const members = await findAgreedMembers(search, search.peerUrls, views);
  const current = await findAgreedMembers(search, listMemberPeerUrls(members), views);
  const agreeing = current.filter(({ peerUrls }) =>
    peerUrls.some((url) => isSameMemberList(views.get(url), current)),
  );
  const knownUrls = [...search.peerUrls, ...listMemberPeerUrls(current)];
  const failures: AccessFailure[] = [];
  for (const { id: memberId, clientUrls } of await listCandidates(agreeing, current, views, search)) {
    for (const url of clientUrls.slice(0, URLS_MAX)) {
      if (!access.allowsClient(url)) {
        failures.push({
          cause: "unreachable",
          text: `${url} does not use TLS, so the password cannot be sent`,
        });
        continue;
      }
      const connection = openMember(url, access, { clusterId, memberId });
      try {
        return await verifyOrClose(connection);
      } catch (error) {
        const failure = classifyClientFailure(error, url);
        // The member has the right settings if it has advertised one of the machines' addresses. It has swapped addresses
        // since then, and its peer URL may already be the new one.
        const hasMoved = failure.cause === "wrong-address" && isMachineAddress(url, knownUrls);
        failures.push(hasMoved ? { cause: "unreachable", text: `another member has ${url} now` } : failure);
      }
    }
  }
  // Count the voters that respond, because an etcd that was restarted without a quorum does not even report that it has
  // no leader.
  const answering = listVoters(agreeing).length;
  const voters = listVoters(current).length;
  if (!isMajority(answering, voters)) {
    const text = `only ${answering} of ${voters} voting members answer${answering === 1 ? "s" : ""}`;
    const rejections = listFailures(views).filter(({ cause }) => cause === "peer-certificate");
    failures.unshift({ cause: "minority", text }, ...rejections);
  }
  if (failures.length === 0) fail("no voting member that answers has published its client URLs");
  throw explainAccessFailure(failures);
}

function isMachineAddress(clientUrl: string, peerUrls: readonly string[]): boolean {
  const host = parseDialTarget(clientUrl)?.host;
  return !isLocalUrl(clientUrl) && peerUrls.some((url) => parseDialTarget(url)?.host === host);
}

/** Lists the failures in sorted order, so that the same failures always give the same log line. */
function listFailures(views: Views): readonly AccessFailure[] {
  return [...views.values()].filter((view) => "cause" in view).toSorted((a, b) => (a.text < b.text ? -1 : 1));
}

/** Asks the peers for their member lists, and returns the list that more than half of those that respond agree on. */
async function findAgreedMembers(
  { clusterId, probe }: MemberSearch,
  peerUrls: readonly string[],
  views: Views,
): Promise<readonly ReportedMember[]> {
  const urls = [...new Set(peerUrls)].slice(0, URLS_MAX);
  const queryPeer = async (url: string): Promise<readonly ReportedMember[] | AccessFailure> => {
    const view = await probe.readMembers(url);
    if ("cause" in view) return view;
    if (view.clusterId === clusterId) return view.members;
    const text = `${url} belongs to cluster ${view.clusterId}, not to the token's cluster ${clusterId}`;
    return { cause: "other-cluster", text };
  };
  await Promise.all(urls.map(async (url) => views.set(url, views.get(url) ?? (await queryPeer(url)))));
  const answers = urls.flatMap((url) => {
    const list = views.get(url);
    return list === undefined || "cause" in list ? [] : [{ url, list }];
  });
  if (answers.length === 0) throw explainAccessFailure(listFailures(views));
  // A member with several peer URLs has one vote.
  const known = answers.flatMap(({ list }) => list);
  const isSameMember = (...both: string[]): boolean =>
    known.some((member) => both.every((url) => member.peerUrls.includes(url)));
  const votes = answers.filter(
    ({ url, list }, at) =>
      !answers.slice(0, at).some((each) => isSameMemberList(each.list, list) && isSameMember(each.url, url)),
  );
  const winner = votes.find(({ list }) =>
    isMajority(votes.filter((each) => isSameMemberList(each.list, list)).length, votes.length),
  );
  return (
    winner?.list ??
    fail(
      `${votes.map(({ url }) => url).join(" and ")} disagree about the members`,
      "a member that is cut off from the leader has an old list; if that lasts, check that the members reach each other's peer URLs",
    )
  );
}

/**
 * Returns the voters to try, in order. An impostor can copy the member list and claim to lead. So if other members
 * expose their traffic counters, at least one of them must be receiving messages from a candidate.
 * @param members Those of the `current` members that answer with that list.
 */
async function listCandidates(
  members: readonly ReportedMember[],
  current: readonly ReportedMember[],
  views: Views,
  search: MemberSearch,
): Promise<readonly ReportedMember[]> {
  const first = await search.probe.readTraffic(members);
  const rank = ({ id }: ReportedMember): number => {
    if (id === search.failedId) return -1;
    // If the agent of a leader that hangs does not answer, two members claim to lead.
    return (first.get(id)?.isLeader ? 2 : 0) + (id === search.leaderId ? 1 : 0);
  };
  const voters = listVoters(members).toSorted((a, b) => rank(b) - rank(a));
  let now = first;
  const isHeard = ({ id }: ReportedMember): boolean => {
    const observers = [...first].filter(([observerId]) => observerId !== id);
    return (
      observers.length === 0 ||
      observers.some(
        ([observerId, { receivedBytes }]) =>
          (now.get(observerId)?.receivedBytes.get(id) ?? 0) > (receivedBytes.get(id) ?? 0),
      )
    );
  };
  for (let poll = 0; ; poll++) {
    const heard = voters.filter(isHeard);
    const isOver = poll === TRAFFIC_POLLING.polls;
    if (heard[0] === voters[0] || (isOver && heard.length > 0)) return heard;
    if (isOver) {
      // Followers hear only from the leader, so they cannot vouch for each other, but they do show who leads.
      const leader = listVoters(current).find(isHeard);
      if (leader !== undefined) throw explainUnreachableLeader(leader, views);
      fail(`no other member hears from ${voters.map(formatMemberLabel).join(" or ")}`);
    }
    await sleep(TRAFFIC_POLLING.pauseMs);
    now = await search.probe.readTraffic(members);
  }
}

function explainUnreachableLeader(leader: ReportedMember, views: Views): EnvironmentError {
  const label = `the leader, ${formatMemberLabel(leader)}`;
  const failures = listFailures(new Map([...views].filter(([url]) => leader.peerUrls.includes(url))));
  if (failures.length === 0) fail(`${label}, lists other members than its followers do`);
  if (failures.some(({ cause }) => cause !== "unreachable")) return explainAccessFailure(failures);
  return new EnvironmentError(
    "unavailable",
    `this machine cannot reach the peer port of ${label}, although the other members hear from it: ${failures.map(({ text }) => text).join("; ")}`,
    { advice: `allow connections from this machine to ${leader.peerUrls.join(",")}` },
  );
}

/** Whether a peer's answer is this list of members, in any order. */
export function isSameMemberList(
  view: readonly ReportedMember[] | AccessFailure | undefined,
  members: readonly ReportedMember[],
): boolean {
  return view !== undefined && !("cause" in view) && fingerprintMembers(view) === fingerprintMembers(members);
}

function fail(reason: string, advice?: string): never {
  throw new EnvironmentError("unavailable", `cannot reach the cluster: ${reason}`, { advice });
}
