/** One of the clusters that a token's machines have founded, as the replacement simulator's model. */

import type { PeerView } from "#agent/membership/founding.ts";
import type { ClusterView } from "#client/signed/next-report.ts";
import type { FoundedCluster } from "#etcd/members/founding.ts";
import { formatId } from "#wire/proto/member-id.ts";
import type { ReportedMember } from "#wire/signed/messages.ts";
import { EventCounts } from "../coverage.ts";
import type { JoinSite } from "../join/join-process.ts";
import { fail, ModelCluster, ModelMember } from "../join/model-cluster.ts";
import { JOIN_STATES } from "../join/world.ts";
import type { HostileWorld } from "./world.ts";

export class Site implements JoinSite {
  readonly id: bigint;
  readonly time: JoinSite["time"];
  readonly random: JoinSite["random"];
  readonly cluster: ModelCluster;
  readonly states: JoinSite["states"] = new EventCounts(JOIN_STATES);
  lock: JoinSite["lock"];
  /** The IDs of the members that have had a disk, and may have voted. */
  readonly started = new Set<bigint>();
  readonly #world: HostileWorld;
  /** The members that have run with a quorum, and so have published their client URLs. */
  readonly #published = new Set<bigint>();
  /** Each member list that a reporter has read, oldest first. */
  readonly #history: string[] = [];

  constructor(world: HostileWorld, { id, members }: FoundedCluster) {
    this.#world = world;
    this.id = id;
    this.time = world.time;
    this.random = world.random;
    this.cluster = new ModelCluster(world.random.pick(["all", "quorum", "none"]));
    this.cluster.members = members.map((it) => new ModelMember(it.id, it.peerUrls, false, world.time.now));
  }

  /** Whether a majority of the voters still has its disks. */
  get isViable(): boolean {
    const { voters } = this.cluster;
    return voters.filter(({ state }) => state !== "gone").length > voters.length / 2;
  }

  get members(): readonly ReportedMember[] {
    return this.cluster.members.map(({ id, name, peerUrls, isLearner }) => {
      const clientUrls = this.#published.has(id) ? peerUrls : [];
      return { id: formatId(id), name, peerUrls, clientUrls, isLearner };
    });
  }

  get peerView(): PeerView {
    return { clusterId: this.id, members: this.members.map((it) => ({ ...it, id: BigInt(`0x${it.id}`) })) };
  }

  note(text: string): void {
    this.#world.note(text);
  }

  /** The replacement simulator tries the other faults of a newcomer. */
  strikes(fault: string, permille: number): boolean {
    return fault === "crash" && this.#world.strikes(fault, permille);
  }

  tick(): void {
    const { cluster } = this;
    cluster.tick(this.time.now);
    if (cluster.hasQuorum) for (const { id, runs } of cluster.members) if (runs) this.#published.add(id);
  }

  /** A linearizable read through `member`. */
  read(member: ModelMember): ClusterView {
    const { hasQuorum, voters } = this.cluster;
    if (!hasQuorum || !voters.includes(member)) fail("no leader");
    const { members } = this;
    if (this.#history.at(-1) !== JSON.stringify(members)) this.#history.push(JSON.stringify(members));
    return {
      clusterId: formatId(this.id),
      members,
      isLeader: member === voters.findLast(({ runs }) => runs),
    };
  }

  /** Whether the cluster had the members `a` only before it had the members `b`. */
  isBefore(a: readonly ReportedMember[], b: readonly ReportedMember[]): boolean {
    return this.#history.lastIndexOf(JSON.stringify(a)) < this.#history.indexOf(JSON.stringify(b));
  }
}
