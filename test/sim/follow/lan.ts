/** Machines that answer `GET /members` as etcd does. Machine `n` has the address that `getNodeAddress(n)` gives. */

import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { computeClusterId } from "#etcd-api/proto/member-id.ts";
import { must } from "#lib/assert.ts";
import { getNodeAddress } from "#test/unit/discovery/support/make.ts";

/** An etcd cluster. Its members all give its present list. */
export interface Group {
  readonly clusterId: bigint;
  members: readonly Member[];
}

/** The member that a machine runs. */
export interface Process {
  readonly id: bigint;
  /** A member that has been removed has a group of its own, with the last list that it knew. */
  group: Group;
  isStopped: boolean;
}

export class Lan {
  readonly processes = new Map<number, Process>();
  /** The machines that the service cannot reach. */
  readonly cut = new Set<number>();
  /** Whether the peers demand a client certificate. */
  isLocked = false;
  readonly #peerPort: number;
  #lastId = 0n;

  constructor(peerPort = 2380) {
    this.#peerPort = peerPort;
  }

  getPeerUrl(n: number): string {
    return `http://${getNodeAddress(n)}:${this.#peerPort}`;
  }

  /** Starts a new cluster, and wipes what these machines ran. A restore from a snapshot looks the same. */
  found(machines: readonly number[], describe: (n: number) => Partial<Member> = () => ({})): Group {
    const members = machines.map((n) => this.#createMember(n, describe(n)));
    const group = { clusterId: computeClusterId(members.map(({ id }) => id)), members };
    for (const [at, n] of machines.entries())
      this.processes.set(n, { id: must(members[at], () => "a member").id, group, isStopped: false });
    return group;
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
  ask(url: string): Cluster | "locked" | undefined {
    const n = [...this.processes.keys()].find((each) => this.getPeerUrl(each) === url);
    if (n === undefined || this.cut.has(n) || this.#get(n).isStopped) return undefined;
    return this.isLocked ? "locked" : { ...this.#get(n).group };
  }

  #get(n: number): Process {
    return must(this.processes.get(n), () => `a process on machine ${n}`);
  }

  #createMember(n: number, changes: Partial<Member>): Member {
    const urls = { peerUrls: [this.getPeerUrl(n)], clientUrls: [`http://${getNodeAddress(n)}:2379`] };
    return { id: ++this.#lastId, name: `m${n}`, isLearner: false, ...urls, ...changes };
  }
}
