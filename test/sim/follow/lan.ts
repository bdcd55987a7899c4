/** Machines that answer at their peer and client ports as etcd does. Machine `n` has the address that `getNodeAddress(n)` gives. */

import type { Alarm, ClientAnswer } from "#discovery/rules/follow/look.ts";
import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { computeClusterId, formatId } from "#etcd-api/proto/member-id.ts";
import { must } from "#lib/assert.ts";
import { isMajority } from "#lib/quorum.ts";
import { getNodeAddress } from "#test/unit/discovery/support/make.ts";

/** An etcd cluster. Its members all give its present list. */
export interface Group {
  readonly clusterId: bigint;
  members: readonly Member[];
  /** A restore keeps the revision and begins a new log, so only then can the revision exceed `RAFT_INDEX`. */
  revision: bigint;
  /** With users, Status is refused, and only the health check answers. */
  hasUsers?: boolean;
  alarms?: readonly Alarm[];
}

const RAFT_INDEX = 10n;

/** The member that a machine runs. */
export interface Process {
  readonly id: bigint;
  /** A member that has been removed has a group of its own, with the last list that it knew. */
  group: Group;
  isStopped: boolean;
  /** Whether it is cut off from its peers. */
  isIsolated?: boolean;
  /** What its client port does instead of answering. */
  client?: ClientAnswer | undefined;
}

export class Lan {
  readonly processes = new Map<number, Process>();
  /** The machines that the service cannot reach. */
  readonly cut = new Set<number>();
  /** The addresses of host names. */
  readonly hosts = new Map<string, readonly string[]>();
  /** Whether the peers demand a client certificate. */
  isLocked = false;
  readonly #peerPort: number;
  readonly #peerScheme: string;
  #lastId = 0n;

  constructor(peerPort = 2380, peerScheme = "http") {
    this.#peerScheme = peerScheme;
    this.#peerPort = peerPort;
  }

  getPeerUrl(n: number): string {
    return `${this.#peerScheme}://${getNodeAddress(n)}:${this.#peerPort}`;
  }

  /** Starts a new cluster, and wipes what these machines ran. */
  found(machines: readonly number[], describe: (n: number) => Partial<Member> = () => ({})): Group {
    const members = machines.map((n) => this.#createMember(n, describe(n)));
    const group = { clusterId: computeClusterId(members.map(({ id }) => id)), members, revision: 1n };
    for (const [at, n] of machines.entries())
      this.processes.set(n, { id: must(members[at], () => "a member").id, group, isStopped: false });
    return group;
  }

  /** Like `found`, but from a snapshot of a cluster that has had many writes. */
  restore(machines: readonly number[], describe?: (n: number) => Partial<Member>): Group {
    return Object.assign(this.found(machines, describe), { revision: 100n * RAFT_INDEX });
  }

  /** A member without client URLs has been added, but does not start. */
  add(group: Group, n: number, changes: Partial<Member> = {}): void {
    const member = this.#createMember(n, changes);
    group.members = [...group.members, member];
    this.processes.set(n, { id: member.id, group, isStopped: member.clientUrls.length === 0 });
  }

  /** The member stops, and keeps its disk. */
  remove(n: number): void {
    const process = this.#get(n);
    const { group } = process;
    process.group = { ...group };
    process.isStopped = true;
    group.members = group.members.filter(({ id }) => id !== process.id);
  }

  update(n: number, changes: Partial<Member>): void {
    const { group, id } = this.#get(n);
    group.members = group.members.map((it) => (it.id === id ? Object.assign({}, it, changes) : it));
  }

  stop(...machines: readonly number[]): void {
    for (const n of machines) this.#get(n).isStopped = true;
  }

  start(...machines: readonly number[]): void {
    for (const n of machines) this.#get(n).isStopped = false;
  }

  /** Returns the machines whose processes are part of this cluster, whether they run or not. */
  listMachines(group: Group): number[] {
    return [...this.processes].flatMap(([n, process]) => (process.group === group ? n : []));
  }

  /** Returns what the service would hear from a peer URL. */
  ask(url: string): Cluster | "locked" | "refused" | undefined {
    const n = [...this.processes.keys()].find((each) => this.getPeerUrl(each) === url);
    if (n === undefined || this.cut.has(n)) return undefined;
    const { isStopped, group } = this.#get(n);
    if (isStopped) return "refused";
    return this.isLocked ? "locked" : { clusterId: group.clusterId, members: group.members };
  }

  /** Returns what the service would hear from a client URL. A member listens on its machine, at the ports that it advertises. */
  askClient(url: string, wantsUser = false): ClientAnswer {
    const { hostname, port, protocol } = new URL(url);
    const address = this.hosts.get(hostname)?.[0] ?? hostname;
    const n = [...this.processes.keys()].find((each) => getNodeAddress(each) === address);
    if (n === undefined || this.cut.has(n)) return { type: "unclear" };
    const { id, group, isStopped, isIsolated, client } = this.#get(n);
    const own = group.members.find((member) => member.id === id)?.clientUrls.map((each) => new URL(each));
    const listener = own?.find((each) => each.port === port);
    if (isStopped || listener === undefined) return { type: "refused" };
    if (client !== undefined) return client;
    if (listener.protocol !== protocol) return { type: "locked" };
    const voters = group.members.filter(({ isLearner }) => !isLearner);
    const connected = [...this.processes.values()].filter(
      (it) =>
        it.group === group && !it.isStopped && !it.isIsolated && voters.some((voter) => voter.id === it.id),
    );
    const leader = !isIsolated && isMajority(connected.length, voters.length) ? group.members[0] : undefined;
    if (group.hasUsers || wantsUser) return { type: "health", hasLeader: leader !== undefined };
    return {
      type: "status",
      clusterId: formatId(group.clusterId),
      leaderId: leader && formatId(leader.id),
      version: undefined,
      revision: group.revision,
      raftIndex: RAFT_INDEX,
      dbBytes: 20_480,
      alarms: group.alarms ?? [],
    };
  }

  change(n: number, changes: Partial<Process>): void {
    Object.assign(this.#get(n), changes);
  }

  #get(n: number): Process {
    return must(this.processes.get(n), () => `a process on machine ${n}`);
  }

  #createMember(n: number, changes: Partial<Member>): Member {
    const urls = { peerUrls: [this.getPeerUrl(n)], clientUrls: [`http://${getNodeAddress(n)}:2379`] };
    return { id: ++this.#lastId, name: `m${n}`, isLearner: false, ...urls, ...changes };
  }
}
