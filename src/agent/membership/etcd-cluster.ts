/**
 * Implements RunningCluster through one connection to one verified member. No call is retried, not even on another
 * member.
 */

import { listMemberPeerUrls, listVoters } from "#discovery-api/signed/members.ts";
import type { ReportedMember } from "#discovery-api/signed/messages.ts";
import { Auth, Cluster } from "#etcd-api/proto/gen/rpc_pb.ts";
import { formatId, toNumericId, withHexId } from "#etcd-api/proto/member-id.ts";
import { must } from "#lib/assert.ts";
import { EnvironmentError } from "#lib/errors.ts";
import type { ClusterLocation, OpenCluster } from "../machine.ts";
import type { ClusterAccess } from "../member/cluster-access.ts";
import type { PeerProbe } from "../member/peer-probe.ts";
import { toMember } from "../member/read-cluster.ts";
import { LEFT_KEY } from "../rules/membership/cluster-keys.ts";
import type { Admission, JoinLock, Survey } from "../rules/membership/survey.ts";
import { MemberLink } from "./member-link.ts";
import { StuckLeader } from "./stuck-leader.ts";
import { isSameMemberList, verifyMember } from "./verify-member.ts";

export class EtcdCluster implements OpenCluster {
  readonly #location: ClusterLocation;
  readonly #access: ClusterAccess;
  readonly #probe: PeerProbe;
  #link: MemberLink | undefined;
  /** The leader at the time of the first survey through the current link. */
  #firstLeaderId: string | undefined;
  #connections = 0;
  /** The attempts to connect since the last survey. */
  #attempts = 0;
  #members: readonly ReportedMember[] = [];
  /** The members that answered the last survey, except those whose agents say that they do not serve. */
  #serving: ReadonlySet<string> = new Set();
  readonly #stuck = new StuckLeader(() => performance.now());
  #leaderId: string | undefined;
  #isClosed = false;

  constructor(location: ClusterLocation, access: ClusterAccess, probe: PeerProbe) {
    this.#location = location;
    this.#access = access;
    this.#probe = probe;
  }

  async survey(): Promise<Survey> {
    const { members, record, alarm, term } = await this.#read(await this.#connect());
    const probe = this.#probe;
    const [reach, agents] = await Promise.all([
      Promise.all(members.map((member) => probe.probeMember(member, this.#location.id))),
      probe.readAgents(members),
    ]);
    const answering = members.filter((_, at) => reach[at]?.state === "answering");
    this.#serving = toIdSet(answering.filter(({ id }) => agents.get(id)?.member?.serves !== false));
    const agreeing = members.filter((_, at) =>
      reach[at]?.views.some((view) => isSameMemberList(view.members, members)),
    );
    const [versions, counted] = await Promise.all([
      probe.readVersions(listVoters(agreeing)),
      probe.readTraffic(agreeing, agents),
    ]);
    // Drop the metrics of a member that claims to lead, unless the verified member names it as the leader.
    const traffic = [...counted].filter(([id, { isLeader }]) => !isLeader || id === this.#leaderId);
    return {
      connection: this.#connections,
      term,
      members,
      record,
      alarm,
      answering: toIdSet(answering),
      listening: toIdSet(members.filter((_, at) => reach[at]?.state === "listening")),
      traffic: new Map(traffic),
      agents,
      hasLearners: !versions.voters.some(({ server }) => /^3\.[0-3]\./.test(server)),
      versions,
    };
  }

  tryLock(): Promise<JoinLock | undefined> {
    return this.#surveyedLink.tryLock();
  }

  async add(peerUrls: readonly string[], isLearner: boolean, timeoutMs: number): Promise<Admission> {
    const { member, members } = await this.#stuck.watch(
      this.#surveyedLink.call(
        "cannot add this machine",
        Cluster.method.memberAdd,
        { peerURLs: [...peerUrls], isLearner },
        timeoutMs,
      ),
      this.#surveyedLink.describeLeadership(this.#members, this.#serving),
    );
    if (member === undefined)
      throw new EnvironmentError("peer_answer", "the cluster did not return the added member");
    return { memberId: formatId(member.ID), members: members.map(toMember).map(withHexId) };
  }

  async remove(id: string, timeoutMs: number): Promise<void> {
    await this.#surveyedLink.remove(id, timeoutMs);
  }

  async promote(id: string, timeoutMs: number): Promise<void> {
    const problem = `cannot promote learner ${id}`;
    await this.#surveyedLink.call(problem, Cluster.method.memberPromote, { ID: toNumericId(id) }, timeoutMs);
  }

  /** Whether `quorate leave` or a shrink has removed the member. */
  async hasLeft(id: string): Promise<boolean> {
    return (await this.#surveyedLink.get(LEFT_KEY)).split(" ").includes(id);
  }

  async hasDifferentKeys(learner: ReportedMember, voters: readonly ReportedMember[]): Promise<boolean> {
    const readHash = (member: ReportedMember, revision: number) =>
      this.#probe.readHash(member, this.#location.id, revision);
    const own = await readHash(learner, 0);
    if (own?.type !== "hash") return false;
    let isCompared = false;
    for (const voter of voters) {
      const other = await readHash(voter, own.revision);
      if (other?.type === "hash" && other.hash === own.hash) return false;
      // A voter that is lagging, or has compacted the revision, counts as differing for now. The next attempt compares
      // the hashes again.
      isCompared ||= other !== undefined;
    }
    return isCompared;
  }

  /**
   * Checks that the credentials have the root role, which member changes need, by making a call that changes nothing.
   */
  async checkRole(): Promise<void> {
    await this.#surveyedLink.call(undefined, Auth.method.roleList, {});
  }

  close(): void {
    this.#isClosed = true;
    this.#link?.connection.close();
  }

  get #surveyedLink(): MemberLink {
    return must(this.#link, () => "a lock or a change must follow a survey");
  }

  async #connect(): Promise<MemberLink> {
    if (this.#link !== undefined && this.#link.failure === undefined) return this.#link;
    this.#link?.connection.close();
    const { id: clusterId, peerUrls: given, listed } = this.#location;
    const isRetry = this.#attempts > 0;
    this.#attempts++;
    // Add the URLs from the discovery service only from the second attempt on, so that a slow service cannot delay a
    // machine that finds the cluster without it.
    const peerUrls = [
      ...listMemberPeerUrls(this.#members),
      ...given,
      ...(isRetry ? ((await listed?.()) ?? []) : []),
    ];
    const search = {
      clusterId,
      peerUrls,
      leaderId: this.#leaderId,
      failedId: this.#firstLeaderId === undefined ? this.#link?.memberId : undefined,
      access: this.#access,
      probe: this.#probe,
    };
    const link = new MemberLink(await verifyMember(search));
    if (this.#isClosed) link.connection.close();
    this.#connections++;
    this.#link = link;
    this.#firstLeaderId = undefined;
    return link;
  }

  async #read(link: MemberLink): ReturnType<MemberLink["read"]> {
    const seen = await link.read();
    this.#members = seen.members;
    this.#leaderId = seen.leaderId;
    this.#attempts = 0;
    this.#firstLeaderId ??= seen.leaderId;
    // Up to etcd 3.5.16, a follower drops the credentials when it forwards a promotion. So after a leader change, give
    // up this link, and let the next survey connect to the new leader.
    if (seen.leaderId !== this.#firstLeaderId && seen.leaderId !== link.memberId) {
      link.failure = "the leader has changed";
      throw new EnvironmentError("unavailable", link.failure);
    }
    return seen;
  }
}

const toIdSet = (members: readonly ReportedMember[]): ReadonlySet<string> =>
  new Set(members.map(({ id }) => id));
