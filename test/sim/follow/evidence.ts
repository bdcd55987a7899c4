/**
 * What a perfect observer in the service's place could know. It only reads the world and the traffic, and never what the
 * service has concluded. README.md gives the reason for each case that it calls undecidable.
 */
import type { ClientAnswer } from "#discovery/rules/follow/look.ts";
import { computeClusterId, formatId } from "#etcd-api/proto/member-id.ts";
import { isMajority } from "#lib/quorum.ts";
import type { Undecidable } from "./coverage.ts";
import {
  countVoters,
  DOMAIN,
  type EtcdCluster,
  findMember,
  format,
  getMemberMachine,
  isVoter,
  MACHINES,
  type Process,
  serves,
} from "./etcd.ts";
import type { PeerReply } from "./network.ts";
import type { World } from "./world.ts";

const DAY_MS = 24 * 3_600_000;
const WEEK_MS = 7 * DAY_MS;
/** A name that has failed is not looked up again for up to ten minutes. */
const NAME_BACKOFF_MS = 11 * 60_000;

type List = Pick<EtcdCluster, "id" | "members">;

const UNCLEAR: ClientAnswer = { type: "unclear" };

export class Evidence {
  /** When each process of another cluster first showed that to the service. */
  readonly exposedAt = new Map<Process, number>();
  readonly #world: World;
  /** The last list that the observer is sure of, and those that it has heard since. */
  #lists: List[];
  /** When it was last sure. */
  #seenAt: number | undefined;
  /** Whether it has ever heard the token's cluster, perhaps without a leader. */
  #hasHeardOwn = false;
  /** Whether another token's cluster has answered since it was last sure. */
  #hasMetOtherToken = false;
  /** The clusters whose Status has since shown no trace of a restore. */
  readonly #fresh = new Set<EtcdCluster>();
  /** When each machine's peer port or each client URL last turned the service away, and when a machine wanted a user. */
  readonly #heldAt = new Map<number | string, number>();
  readonly #wantedUserAt = new Map<number, number>();
  /** The machines from which the service has heard anything, and those of which the last news was bad. */
  readonly #heard = new Set<number>();
  readonly #suspects = new Set<number>();
  /** The members that have answered at their peer port, and the endpoints at which they have served the service. */
  readonly #answered = new Set<Process>();
  readonly #accepted = new Map<Process, string>();

  constructor(world: World) {
    this.#world = world;
    this.#lists = [{ ...world.own }];
  }

  /** Call this after each look. */
  noteLook(): void {
    const { network, machines, time, own } = this.#world;
    const isStored = this.findOutage() === undefined;
    const exchanges = network.exchanges.splice(0);
    for (const exchange of exchanges) {
      const { machine } = exchange;
      const place = exchange.port === "peer" ? machine : exchange.url;
      const type = exchange.port === "peer" ? exchange.reply : exchange.reply.type;
      if (type === "locked" || type === "closed") this.#heldAt.set(place, time.now);
      else this.#heldAt.delete(place);
      if (type === "health") this.#wantedUserAt.set(machine, time.now);
      if (type === "status") this.#wantedUserAt.delete(machine);
      if (type !== "timeout" && type !== "unclear") this.#heard.add(machine);
      const process = machines.processes.get(machine);
      if (process === undefined || (typeof type !== "object" && type !== "status")) continue;
      const { cluster, members } = process;
      if (cluster === own) {
        this.#hasHeardOwn ||= this.#lists[0]?.id === own.id;
        if (!this.#lists.some((it) => it.members === members)) this.#lists.push({ id: own.id, members });
      } else {
        this.#hasMetOtherToken ||= cluster.hasOtherToken;
        // Two clusters may share a machine, so a Status says nothing about its other ports.
        const isOnlyPort = exchanges.every(
          (it) =>
            it.port === "peer" || it.machine !== machine || it.url.endsWith(`:${process.listener.port}`),
        );
        if (isStored && this.isTelling(process, type === "status" && isOnlyPort))
          this.exposedAt.getOrInsert(process, time.now);
      }
    }
    for (const process of machines.processes.values()) {
      const { cluster } = process;
      const isRead =
        this.#peekPeer(process.machine) !== "timeout" && this.#peekClient(process).type === "status";
      const isCompared = cluster === own || this.exposedAt.has(process);
      if (isStored && isRead && isCompared && cluster.revision <= cluster.raftIndex) this.#fresh.add(cluster);
    }
    const isSure = machines.hasQuorum(own) && this.findListDoubt() === undefined;
    if (isSure) this.#trust();
    for (const machine of MACHINES) this.#noteMachine(machine, isSure);
  }

  /** The owner has said which cluster is the token's. */
  noteSync(): void {
    this.#trust();
    this.#answered.clear();
    this.#accepted.clear();
  }

  /** The token's cluster is now one that was somebody else's. */
  noteAccepted(): void {
    const { machines, own, service } = this.#world;
    for (const process of machines.list(own)) this.exposedAt.delete(process);
    if (service.status.clusterId === formatId(own.id)) this.#lists.push({ ...own });
  }

  hasKnownId(cluster: EtcdCluster): boolean {
    return this.#lists.some(({ id }) => id === cluster.id);
  }

  #trust(): void {
    const { own, time } = this.#world;
    this.#lists = [{ ...own }];
    this.#seenAt = time.now;
    this.#hasHeardOwn = true;
    this.#hasMetOtherToken = false;
    this.#fresh.clear();
  }

  #noteMachine(machine: number, isSure: boolean): void {
    const process = this.#world.machines.processes.get(machine);
    if (process?.cluster !== this.#world.own || !isVoter(process)) {
      if (this.#heard.has(machine)) this.#suspects.add(machine);
      return;
    }
    const news = this.#readNews(process);
    if (news === "bad") this.#suspects.add(machine);
    if (news === "good" && isSure) this.#suspects.delete(machine);
    const peer = this.#peekPeer(machine);
    if (typeof peer === "object" && isSure) this.#answered.add(process);
    if (peer === "locked" || peer === "unresolved") this.#answered.delete(process);
    if (this.#showsLeader(process) && isSure) this.#accepted.set(process, this.#describeEndpoint(process));
    else if (!this.#isRefusedAlone(process)) this.#accepted.delete(process);
  }

  // ---- the cluster as a whole

  findOutage(): Undecidable | undefined {
    const { service, settings } = this.#world;
    if (settings.follow === false) return "nobody looks";
    if (!service.isRunning) return "nobody looks";
    return service.registry === "without reserve" ? "nothing can be stored" : undefined;
  }

  /** Says why the observer cannot know that the owner's cluster is the token's, or where it is. */
  findIdentityDoubt(): Undecidable | undefined {
    const { own, kind, machines } = this.#world;
    const lists = this.#lists;
    const isLoneFounder = countVoters(own) === 1 && computeClusterId(listVoterIds(own)) === own.id;
    if (isLoneFounder && lists.some((list) => list.id === own.id && countVoters(list) >= 3))
      return "lone founder";
    const voters = machines.listVoters(own).filter(({ machine }) => this.#world.isListed(machine));
    const isKnown = ({ machine }: Process) =>
      kind === "dns" || lists.every(({ members }) => members.some((it) => getMemberMachine(it) === machine));
    if (lists.every(({ id }) => id === own.id)) {
      if (!voters.some(isKnown)) return "moved unseen";
      const isRenamed = (list: List) => !keepsName(own, list) && own.members.every(({ name }) => name !== "");
      return computeClusterId(listVoterIds(own)) === own.id && lists.some(isRenamed)
        ? "restore elsewhere"
        : undefined;
    }
    if (this.#hasMetOtherToken && !usesDomain(own)) return "restore after another token";
    if (kind === "dns") return this.isRebuild(own) ? undefined : "restore elsewhere";
    if (!lists.every((list) => list.id === own.id || hasSameMembers(own, list))) return "restore elsewhere";
    if (!this.#hasHeardOwn) return undefined;
    if (voters.some((it) => this.#peekClient(it).type === "status"))
      return own.revision > own.raftIndex ? undefined : "restore without a trace";
    const isMute = voters.some((it) => this.#peekClient(it).type === "mute");
    const wasFresh = this.#fresh.values().some(({ id }) => id === own.id);
    return this.#isRecent && !isMute && !wasFresh ? undefined : "restore without a trace";
  }

  /** Says why the observer cannot know the present members of the owner's cluster, which must have a leader. */
  findListDoubt(): Undecidable | undefined {
    const doubt = this.findOutage() ?? this.findIdentityDoubt();
    if (doubt !== undefined) return doubt;
    const { own, machines, kind } = this.#world;
    const telling = machines
      .listVoters(own)
      .filter((it) => it.hasLeader && this.#world.isListed(it.machine) && this.answersAtPeerPort(it));
    const isAt = ({ members }: List) =>
      telling.some((it) => members.some((m) => getMemberMachine(m) === it.machine));
    if (kind === "open" && !this.#lists.every(isAt)) return "hidden list";
    const isSameCluster =
      this.#lists.every(({ id }) => id === own.id) && (kind === "open" || this.#seenAt !== undefined);
    if (isSameCluster && telling.some((it) => this.#showsLeader(it))) return undefined;
    const needed = kind === "dns" && !isSameCluster ? this.#world.listed.size : 0;
    return isMajority(telling.length, Math.max(needed, countVoters(own))) ? undefined : "hidden list";
  }

  /** Whether the owner's cluster seems to have lost its majority. */
  looksLost(): boolean {
    const { own, machines } = this.#world;
    const voters = machines.listVoters(own).filter(({ machine }) => this.#world.isListed(machine));
    if (this.findListDoubt() === undefined && voters.some((it) => this.#showsLeader(it))) return false;
    const alive = new Set(voters.filter((it) => this.looksAlive(it)).map(({ machine }) => machine));
    const lists = [...this.#lists, own].map(({ members }) =>
      members.filter((it) => !it.isLearner).map(getMemberMachine),
    );
    if (this.#world.kind === "dns") lists.push([...this.#world.listed]);
    return lists.some(
      (list) => !isMajority(list.filter((machine) => alive.has(machine)).length, list.length),
    );
  }

  get #isRecent(): boolean {
    // The token stores its last contact once an hour.
    return this.#world.time.now - (this.#seenAt ?? 0) < WEEK_MS - 3_600_000;
  }

  // ---- other clusters

  /** Whether a DNS token stands for this cluster, because it has the listed names at the listed addresses, and no others. */
  isRebuild(cluster: EtcdCluster): boolean {
    const { kind, listed } = this.#world;
    const fits = cluster.members.filter(
      (it) => listed.has(getMemberMachine(it)) && it.name === `m${getMemberMachine(it)}`,
    );
    if (kind !== "dns" || !isMajority(fits.length, listed.size)) return false;
    return usesDomain(cluster) || (fits.length === cluster.members.length && !cluster.hasOtherToken);
  }

  /** Says why the observer may take somebody else's cluster for the token's. */
  findLikeness(cluster: EtcdCluster): Undecidable | undefined {
    const { kind, listed, time } = this.#world;
    const lists = this.#lists;
    const isLoneFounder = cluster.members.length === 1 && lists.every((list) => countVoters(list) >= 3);
    if (!isLoneFounder && lists.some((list) => list.id === cluster.id && keepsName(cluster, list)))
      return "twin";
    if (kind === "dns") {
      const held = cluster.members.filter((it) => listed.has(getMemberMachine(it)));
      if (this.#seenAt === undefined && isMajority(held.length, listed.size)) return "first sight";
      if (this.isRebuild(cluster)) return "twin";
      const known = lists[0]?.members.map(getMemberMachine) ?? [];
      const unseen = held.filter((it) => !known.includes(getMemberMachine(it)));
      if (!cluster.hasOtherToken && isMajority(unseen.length, listed.size)) return "first sight";
    }
    const isAlike = (list: List) => {
      const same = countSame(cluster, list);
      return (
        isMajority(same, countVoters(list)) && (same === cluster.members.length || this.#seenAt === undefined)
      );
    };
    if (cluster.hasOtherToken || !lists.some(isAlike)) return undefined;
    if (this.#seenAt === undefined) return "first sight";
    const isShown = this.#world.machines.list(cluster).some((it) => this.#peekClient(it).type === "status");
    return time.now - this.#seenAt <= WEEK_MS && !isShown && !this.#fresh.has(cluster)
      ? "rebuild without Status"
      : undefined;
  }

  /** Whether asking this process of another cluster would show that it is none of the token's. */
  isTelling(process: Process, hasGivenStatus = false): boolean {
    const { cluster, machine, members } = process;
    if (this.findLikeness(cluster) !== undefined) return false;
    // A DNS token that has never seen its cluster has no ID to compare with.
    if (this.#world.kind === "dns" && this.#seenAt === undefined) return false;
    const hasStarted = members.some(({ clientUrls }) => clientUrls.length > 0);
    if (hasStarted && typeof this.#peekPeer(machine) === "object") return true;
    return hasGivenStatus && this.#lists.every(({ id }) => id !== cluster.id);
  }

  // ---- one member of the owner's cluster

  /** Says why the observer may not know that this machine has a voter. */
  findUnknown(machine: number): Undecidable | undefined {
    const isVoterAt = ({ members }: List) =>
      members.some((it) => !it.isLearner && getMemberMachine(it) === machine);
    if (this.#lists.every(isVoterAt)) return undefined;
    return this.#world.machines.hasQuorum(this.#world.own) ? this.findListDoubt() : "hidden list";
  }

  /** Says why the observer may take the other cluster's process on this machine for the member that it had. */
  findMistaken(machine: number): Undecidable | undefined {
    const process = this.#world.machines.processes.get(machine);
    if (process === undefined || this.isTelling(process) || !this.answers(process)) return undefined;
    return this.findLikeness(process.cluster) ?? "hidden stranger";
  }

  /** Only the address of a host name shows that a client URL is on the machine of a peer URL. */
  findNameDoubt({ machine, listener }: Process): Undecidable | undefined {
    const needsName = this.#world.peerHost === "name" || listener.host === "name";
    return needsName && !this.#canResolve(machine) ? "unresolved name" : undefined;
  }

  isSeenServing(process: Process): boolean {
    return this.#readNews(process) === "good";
  }

  answersAtPeerPort(process: Process): boolean {
    return typeof this.#peekPeer(process.machine) === "object";
  }

  /** Whether anything shows that this member runs. */
  answers(process: Process): boolean {
    const { type } = this.#peekClient(process, false);
    return (
      typeof this.#world.network.peekPeer(process.machine) === "object" ||
      type === "status" ||
      type === "health"
    );
  }

  /** Whether a member serves, and nothing suggests otherwise. */
  looksAlive(process: Process): boolean {
    const news = this.#readNews(process);
    return (
      serves(process) && (news === "good" || (news === undefined && !this.#suspects.has(process.machine)))
    );
  }

  /** Says why the observer cannot know that this voter fails its clients. */
  findFailureDoubt(process: Process): Undecidable | undefined {
    const peer = this.#peekPeer(process.machine);
    const client = this.#peekClient(process);
    const others = this.#listClientAnswers();
    const isAdvertised =
      findMember(process)?.clientUrls[0]?.endsWith(`:${process.listener.port}`) === true &&
      findMember(process)?.clientUrls[0]?.startsWith(`${process.listener.scheme}:`) === true;
    if (isAdvertised) {
      if (client.type === "status" && !process.hasLeader) return undefined;
      if (client.type === "health" && !process.hasLeader && typeof peer === "object") return undefined;
      if (client.type === "mute" && others.some(({ type }) => type === "status" || type === "health"))
        return undefined;
    }
    if (this.#isRefusedAlone(process) && this.#accepted.get(process) === this.#describeEndpoint(process))
      return undefined;
    if (typeof peer === "object" || process.hasLeader) return "hidden client port";
    if (peer === "locked" || peer === "unresolved") return "hidden member";
    return this.#answered.has(process) || (peer === "refused" && client.type === "refused")
      ? undefined
      : "hidden member";
  }

  #readNews(process: Process): "good" | "bad" | undefined {
    if (!serves(process)) return "bad";
    const peer = this.#peekPeer(process.machine);
    if (this.#showsLeader(process) && (typeof peer === "object" || !this.#suspects.has(process.machine)))
      return "good";
    if (this.#isRefusedAlone(process) || peer === "refused") return "bad";
    if (peer === "timeout") return this.#heard.has(process.machine) ? "bad" : undefined;
    return typeof peer === "object" ? "good" : undefined;
  }

  /** The health check does not say for which cluster, so it needs the peer port's word. */
  #showsLeader(process: Process): boolean {
    const { type } = this.#peekClient(process);
    const isAnonymous = type === "health" || this.#isWithinDay(this.#wantedUserAt.get(process.machine));
    return (
      serves(process) &&
      (type === "status" || type === "health") &&
      (!isAnonymous || this.answersAtPeerPort(process))
    );
  }

  /** If every client port refuses the service, that is a firewall or a wrong setting, and says nothing about one member. */
  #isRefusedAlone(process: Process): boolean {
    if (this.#peekClient(process, false).type !== "refused") return false;
    return this.#listClientAnswers().some(
      ({ type }) => type === "status" || type === "health" || type === "mute",
    );
  }

  #listClientAnswers(): ClientAnswer[] {
    const { machines, own } = this.#world;
    const voters = machines.listVoters(own).filter(({ machine }) => this.#world.isListed(machine));
    return voters.map((it) => this.#peekClient(it));
  }

  /** With another `client-host`, it may be another URL, which has not accepted the service yet. */
  #describeEndpoint(process: Process): string {
    return `${format(this.#world.getEndpoint(process))} ${this.#world.settings.clientHost}`;
  }

  #peekPeer(machine: number): PeerReply | "unresolved" {
    if (this.#isWithinDay(this.#heldAt.get(machine))) return "locked";
    if (this.#world.peerHost === "name" && !this.#canResolve(machine)) return "unresolved";
    return this.#world.network.peekPeer(machine);
  }

  #peekClient(process: Process, isPolite = true): ClientAnswer {
    const isHeld = this.#isWithinDay(this.#heldAt.get(format(this.#world.getEndpoint(process))));
    if (isPolite && (isHeld || this.findNameDoubt(process) !== undefined)) return UNCLEAR;
    return this.#world.network.peekClient(this.#world.getEndpoint(process));
  }

  #canResolve(machine: number): boolean {
    const { network, time } = this.#world;
    const hasFailed = time.now - (network.failedAt.get(machine) ?? -Infinity) < NAME_BACKOFF_MS;
    return network.resolved.has(machine) || (network.nameServer !== "dead" && !hasFailed);
  }

  #isWithinDay(at = -Infinity): boolean {
    return this.#world.time.now - at < DAY_MS;
  }
}

function listVoterIds({ members }: List): bigint[] {
  return members.filter(({ isLearner }) => !isLearner).map(({ id }) => id);
}

function usesDomain({ members }: List): boolean {
  return members.some(({ peerUrls }) => peerUrls.join().includes(DOMAIN));
}

/** Counts the members that have the same machine and name in both lists. One that has not started has no name yet. */
function countSame(a: List, b: List): number {
  return a.members.filter((one) =>
    b.members.some(
      (it) => getMemberMachine(it) === getMemberMachine(one) && (it.name === one.name || it.name === ""),
    ),
  ).length;
}

/** Whether a member has kept its name, or none can be compared. */
function keepsName(cluster: List, list: List): boolean {
  const named = { ...list, members: list.members.filter(({ name }) => name !== "") };
  const isCompared = cluster.members.some((one) =>
    named.members.some((it) => getMemberMachine(it) === getMemberMachine(one)),
  );
  return countSame(cluster, isCompared ? named : list) > 0;
}

function hasSameMembers(restored: List, list: List): boolean {
  const same = countSame(restored, {
    ...list,
    members: list.members.filter((it) => !it.isLearner && it.name !== ""),
  });
  return same === restored.members.length && same === countVoters(list);
}
