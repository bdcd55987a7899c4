/** A running etcd. Elections and rounds of replication are atomic, but follow Raft's rules and each member's own list. */

import type { MemberProcess } from "#agent/machine.ts";
import type { MemberExit, MemberStatus } from "#agent/rules/machine-status.ts";
import { comparePositions } from "#etcd-api/peers/log-position.ts";
import { checkCommit } from "../checkers/acknowledged-is-kept.ts";
import { HandOverChecker } from "../checkers/leader-hands-over.ts";
import { checkKill } from "../checkers/no-report-stops.ts";
import { checkServing } from "../checkers/one-cluster-serves.ts";
import { checkAlarm } from "../checkers/space-is-kept-safely.ts";
import type { Host } from "../host.ts";
import type { Process } from "../process.ts";
import type { Data } from "./cluster.ts";
import { changeMember, type Entry, listVoters } from "./log.ts";

/** For this long after its last contact, a member still claims to lead or to have a leader. */
const ELECTION_TIMEOUT_MS = 1500;
/** For this long after its start, a member that does not serve counts as advancing. */
const START_MS = 3000;
/** Two surveys can miss a loss of quorum that is shorter than this. */
const NOTICEABLE_MS = 6000;
/** Every write overwrites a key, so only the history grows. */
const LIVE_BYTES = 20_480;
const WRITE_BYTES = 1000;

const STUCK = ["lagging", "crashesLater", "needsSnapshot"] as const;

export class EtcdMember implements MemberProcess {
  readonly host: Host;
  readonly data: Data;
  readonly version: string;
  readonly exited: Promise<MemberExit>;
  leader: EtcdMember | undefined;
  /** Whether it has published itself through a quorum since its start. */
  isReady = false;
  hasForeignKeys = false;
  isDefragmenting = false;
  isShuttingDown = false;
  quotaBytes: number | undefined;
  /** Whether it has just been added, and so knows its peers without a log. */
  isNew = false;
  /**
   * Set to the time at which the member finished starting, if a freeze arrived during the start. The agent may kill the
   * member at that moment, even if the attempt is already over.
   */
  killDueAtMs: number | undefined;
  /** The peers to which its agent relays its messages. */
  readonly relayedPeers = new Set<EtcdMember>();
  readonly handOver = new HandOverChecker(this);
  readonly #agent: Process;
  readonly #startedAtMs: number;
  readonly #onExit: (exit: MemberExit) => void;
  readonly #received: Record<string, number> = {};
  /**
   * The round-trip times to learners. As with etcd's metric, an entry stays once a call to that learner has succeeded.
   */
  readonly #roundTrips: Record<string, number> = {};
  #snapshotBytes = 0;
  #contactAtMs = 0;
  /** Since when it has served without a break, and its agent could see that. */
  #servingSinceMs: number | undefined;

  constructor(host: Host, agent: Process, data: Data, version: string) {
    const { promise, resolve } = Promise.withResolvers<MemberExit>();
    this.host = host;
    this.data = data;
    this.version = version;
    this.quotaBytes = host.world.settings.quotaBytes;
    this.exited = promise;
    this.#onExit = resolve;
    this.#agent = agent;
    this.#startedAtMs = host.world.time.now;
    if (host.has("crashesLater")) agent.after(3000, () => this.exit(2));
  }

  get id(): string {
    return this.data.memberId;
  }

  get isActive(): boolean {
    return this.host.member === this && !this.#agent.isPaused;
  }

  /** Whether it sends and receives Raft messages. */
  get takesPart(): boolean {
    return this.isActive && !this.host.has("hangs");
  }

  get isLeader(): boolean {
    return this.leader === this && this.takesPart;
  }

  get leadsMajority(): boolean {
    return this.isLeader && this.#isMajority([this, ...this.#listPeers()]);
  }

  /** Whether it takes part in Raft, but its database does not keep up. */
  get isStuck(): boolean {
    return this.host.has("onlyVotes") || (this.host.has("overloaded") && this.leader === this);
  }

  /** Whether it would answer a linearizable read, or has done so within an election timeout. */
  get serves(): boolean {
    const { host, data, id } = this;
    const isRecent = host.world.time.now - (data.cluster.servedAtMs.get(id) ?? 0) <= ELECTION_TIMEOUT_MS;
    const isVoter = listVoters(data.applied).some((voter) => voter.id === id);
    const isSick = !this.takesPart || this.isStuck || this.isDefragmenting;
    return this.isReady && this.leader !== undefined && isRecent && isVoter && !isSick;
  }

  get dbInUseBytes(): number {
    const { writtenBytes, compactedBytes } = this.data.applied;
    return LIVE_BYTES + writtenBytes - compactedBytes;
  }

  get status(): MemberStatus {
    const { cluster, applied } = this.data;
    const list = { clusterId: cluster.id, members: applied.members };
    if (this.host.has("unreadable"))
      return {
        role: "unknown",
        cluster: list,
        fault: { problem: "its certificate has expired", advice: "renew it" },
      };
    const isAdvancing = !this.serves && this.host.world.time.now - this.#startedAtMs < START_MS;
    const awaitsTimeout = this.isNew && this.host.has("missesPublish");
    if (!this.isReady || awaitsTimeout)
      return {
        role: "starting",
        serves: false,
        isAdvancing,
        cluster: list,
        snapshotBytes: awaitsTimeout ? this.data.dbBytes : this.#snapshotBytes,
      };
    const otherRole = this.leader === undefined ? "no-leader" : "follower";
    return {
      role: this.leader === this ? "leader" : otherRole,
      serves: this.serves,
      isAdvancing,
      cluster: list,
      version: this.version,
      dbBytes: this.data.dbBytes,
      // Without writes, etcd does not count the pages that a compaction has freed.
      dbInUseBytes: cluster.isFull ? this.data.dbBytes : this.dbInUseBytes,
      quotaBytes: this.quotaBytes,
      compactRevision: applied.compactRevision,
      revision: applied.revision,
      authRevision: cluster.authRevision,
      appliedIndex: applied.index,
      traffic: {
        receivedBytes: { ...this.#received },
        sendFailures: {},
        roundTripSeconds: { ...this.#roundTrips },
      },
    };
  }

  readStatus(): Promise<MemberStatus> {
    return Promise.resolve(this.status);
  }

  async shutDown(): Promise<MemberExit> {
    const { host, data } = this;
    this.isShuttingDown = true;
    // A member that hangs only ends when its service manager loses patience.
    await this.#agent.sleep(host.has("hangs") ? 45_000 : 100);
    const voters = listVoters(data.applied);
    const successor = this.#listPeers().find((peer) => voters.some(({ id }) => id === peer.id));
    if (this.isLeader) successor?.campaign(true);
    this.data.flushed = this.data.applied;
    this.exit(0);
    return this.exited;
  }

  async kill(): Promise<void> {
    if (this.#agent.isAlive) checkKill(this);
    await this.#agent.sleep(this.host.world.random.between(5, 300));
    this.exit(137);
  }

  exit(code: number): void {
    if (this.host.member !== this) return;
    this.host.member = undefined;
    this.host.note(`etcd exits with ${code}`);
    this.#agent.after(1, () => this.#onExit({ code, error: `it has exited with code ${code}` }));
  }

  tick(): void {
    const { data, host } = this;
    const { time, random } = host.world;
    if (!this.takesPart) return;
    if (data.applied.removedIds.includes(this.id)) return this.exit(0);
    if (this.#isDueToCrash()) return this.#crash();
    if (random.chance(500)) data.flushed = data.applied;
    if (time.now - this.#contactAtMs > ELECTION_TIMEOUT_MS) this.leader = undefined;
    if (this.leader === undefined && random.chance(600)) this.campaign();
    if (!this.isReady && this.#isRemovedByPeers()) return this.exit(0);
    this.#probeLearners();
    if (!this.isLeader) return;
    if (!data.cluster.isFull && !host.world.isIdle) this.#write();
    this.#replicate();
  }

  #isDueToCrash(): boolean {
    const { host } = this;
    const { now } = host.world.time;
    if (!this.serves || host.has("unreadable")) this.#servingSinceMs = undefined;
    else this.#servingSinceMs ??= now;
    return host.has("keepsCrashing") && now - (this.#servingSinceMs ?? now) >= host.crashAfterMs;
  }

  #crash(): void {
    const { host, data } = this;
    const { time, random } = host.world;
    host.crashes = [...host.crashes, { data, atMs: time.now }];
    this.exit(random.pick([2, 137]));
  }

  #write(): void {
    const { cluster, last } = this.data;
    const { world } = this.host;
    this.#append({
      write: world.writes.length + 1,
      revision: last.revision + 1,
      writtenAtMs: world.time.now,
      writtenBytes: last.writtenBytes + WRITE_BYTES + cluster.burstBytes,
    });
    world.writes.push(this.data.last);
    cluster.burstBytes = 0;
  }

  #growDatabase(): void {
    const { data } = this;
    const { states } = this.host.world;
    // A new member has replayed the log, with all the history in it.
    const replayedBytes = data.dbBytes === 0 && data.cluster.keepsWholeLog ? data.applied.writtenBytes : 0;
    data.dbBytes = Math.max(data.dbBytes, this.dbInUseBytes, replayedBytes);
    const isOverQuota = data.dbBytes >= (this.quotaBytes ?? Number.POSITIVE_INFINITY);
    if (!isOverQuota || data.cluster.isFull || this.leader === undefined) return;
    const isFounder = data.cluster.first.members.some(({ id }) => id === this.id);
    checkAlarm(this, replayedBytes > 0 && !isFounder);
    data.cluster.alarms = [...data.cluster.alarms, { member: this.id, type: "NOSPACE" }];
    this.host.note("raises the NOSPACE alarm");
    states.add("database full");
  }

  /** Whether this member can answer a linearizable read as the leader. */
  confirm(): boolean {
    return this.isLeader && this.#replicate();
  }

  /** Proposes a change, and returns whether it has been committed. If not, it may still be in the log. */
  propose(change: Partial<Entry>): boolean {
    this.#append(change);
    return this.#replicate();
  }

  /**
   * Runs an election.
   * @param isTransfer Whether this is a leadership transfer, in which members vote although they have a leader.
   */
  campaign(isTransfer = false): void {
    const { data } = this;
    // A member does not campaign while it may have member changes to apply.
    if (!this.takesPart || this.host.has("onlyVotes")) return;
    const peers = this.#listPeers();
    if (peers.some((peer) => peer.data.applied.removedIds.includes(this.id))) return this.exit(0);
    if (!listVoters(data.applied).some(({ id }) => id === this.id)) return;
    const votes = peers.filter(
      (peer) => (isTransfer || peer.leader === undefined) && comparePositions(data.last, peer.data.last) >= 0,
    );
    votes.push(this);
    if (!this.#isMajority(votes)) return;
    const term = Math.max(...votes.map((each) => each.data.term)) + 1;
    for (const each of votes) each.#follow(this, term);
    this.#append({});
    this.host.note(`leads ${data.cluster.id} in term ${term}`);
  }

  /** Like Raft, it reports no failure, and a follower passes the request on to its leader. */
  requestTransfer(targetId: string): void {
    const { leader } = this;
    const target = leader?.isLeader ? leader.#listPeers().find(({ id }) => id === targetId) : undefined;
    if (this.takesPart) target?.campaign(true);
    this.handOver.checkRequest(targetId, leader === this && target?.isLeader === true);
  }

  /** A new member dials the peers in its --initial-cluster, which reject it once it has been removed. */
  #isRemovedByPeers(): boolean {
    const { host, data, id } = this;
    return (
      this.isNew &&
      host.world.hosts.some(
        (other) =>
          other.member?.data.cluster === data.cluster &&
          other.member.data.applied.removedIds.includes(id) &&
          host.world.network.hasRoute(host, other, "member"),
      )
    );
  }

  #probeLearners(): void {
    const { data, host } = this;
    for (const { id, isLearner, peerUrls } of data.applied.members) {
      const learner =
        isLearner && id !== this.id ? host.world.network.findMember(host, peerUrls[0]) : undefined;
      if (learner === undefined) continue;
      this.#roundTrips[id] = 0.001;
      data.cluster.reachedUrls.add(learner.host.url);
      if (this.isLeader && learner.host.has("needsSnapshot")) learner.#snapshotBytes++;
    }
  }

  #follow(leader: EtcdMember, term: number): void {
    this.leader = leader;
    this.data.term = term;
    this.#contactAtMs = this.host.world.time.now;
  }

  #append(change: Partial<Entry>): void {
    const { last, term } = this.data;
    this.data.last = { ...last, previous: last, term, index: last.index + 1 };
    Object.assign(this.data.last, change);
  }

  #replicate(): boolean {
    const { data } = this;
    const { time, random } = this.host.world;
    const peers = this.#listPeers().filter((peer) => data.applied.members.some(({ id }) => id === peer.id));
    const ahead = peers.find((peer) => peer.data.term > data.term);
    if (ahead !== undefined || data.applied.removedIds.includes(this.id)) {
      data.term = ahead?.data.term ?? data.term;
      this.leader = undefined;
      return false;
    }
    for (const peer of peers) {
      peer.#follow(this, data.term);
      peer.#received[this.id] = (peer.#received[this.id] ?? 0) + 1;
      this.#received[peer.id] = (this.#received[peer.id] ?? 0) + 1;
    }
    peers.push(this);
    if (this.#isMajority(peers)) {
      this.#contactAtMs = time.now;
      for (const peer of peers) data.cluster.heardAtMs.set(peer.id, time.now);
    }
    const current = peers.filter((peer) => peer === this || !STUCK.some((each) => peer.host.has(each)));
    const applying = current.filter((peer) => peer === this || !peer.host.has("onlyVotes"));
    for (const peer of applying) if (!peer.isReady) this.#publish(peer);
    for (const peer of current) {
      peer.data.last = data.last;
      peer.data.writtenAtMs = time.now;
    }
    for (const peer of applying)
      if (peer.data.applied.index < data.applied.index) peer.data.applied = data.applied;
    if (!this.#isMajority(current)) return false;
    this.#commit();
    for (const peer of applying) {
      data.cluster.servedAtMs.set(peer.id, time.now);
      // The others hear of the commit in the next round.
      if (!peer.isReady || random.chance(800)) peer.data.applied = data.last;
      peer.isReady = true;
      peer.#growDatabase();
    }
    return true;
  }

  #publish({ id, host }: EtcdMember): void {
    this.#append(
      changeMember(this.data.last, id, { name: host.name, clientUrls: [`https://${host.address}:2379`] }),
    );
  }

  #commit(): void {
    const { cluster, last } = this.data;
    const { world } = this.host;
    checkCommit(world, cluster, last);
    if (last.write !== cluster.committed.write) checkServing(world, cluster);
    this.data.applied = last;
    for (
      let entry = last;
      entry.previous && entry.revision > cluster.committed.revision;
      entry = entry.previous
    )
      if (entry.revision > entry.previous.revision)
        cluster.committedAtMs.set(entry.previous.revision + 1, world.time.now);
    cluster.committed = last;
    if (world.time.now - cluster.quorumAtMs > NOTICEABLE_MS) cluster.quorumSinceMs = world.time.now;
    cluster.quorumAtMs = world.time.now;
  }

  #isMajority(members: readonly EtcdMember[]): boolean {
    const voters = listVoters(this.data.applied);
    return voters.filter(({ id }) => members.some((each) => each.id === id)).length > voters.length / 2;
  }

  /** One connection carries messages in both directions, so it is enough that either member can dial the other. */
  #listPeers(): EtcdMember[] {
    const peers: EtcdMember[] = [];
    for (const { member } of this.host.world.hosts) {
      if (member?.data.cluster !== this.data.cluster || member.id === this.id || !member.takesPart) continue;
      const isRelayed = this.#relaysTo(member) && member.#relaysTo(this);
      if (isRelayed || this.dials(member) || member.dials(this)) peers.push(member);
    }
    return peers;
  }

  /** A relay only carries messages in one direction. */
  #relaysTo(peer: EtcdMember): boolean {
    return this.relayedPeers.has(peer) && this.host.world.network.hasRoute(this.host, peer.host, "member");
  }

  dials({ id, host }: EtcdMember): boolean {
    const { members } = this.isNew && !this.isReady ? this.data.cluster.committed : this.data.applied;
    const listed = members.find((each) => each.id === id);
    return listed?.peerUrls[0] === host.url && host.world.network.hasRoute(this.host, host, "member");
  }
}
