/** The truth of the simulation: a few machines, and the etcd members that run on them. It knows nothing of the service. */
import type { Member } from "#etcd-api/peers/member.ts";
import { computeClusterId, computeMemberId } from "#etcd-api/proto/member-id.ts";
import { isMajority } from "#lib/quorum.ts";

export const DOMAIN = "etcd.example.com";
/** Few machines, so that addresses are often used again. */
export const MACHINES = [1, 2, 3, 4, 5, 6, 7];
/** A new log has a few entries for the founders and their election. */
const FIRST_RAFT_INDEX = 10n;

export type Scheme = "http" | "https";

export const getAddress = (machine: number): string => `10.0.0.${machine}`;
export const getSecondAddress = (machine: number): string => `10.0.1.${machine}`;
export const getHostName = (machine: number): string => `n${machine}.corp.test`;

/** Every host and URL of a machine has its number as the last one before the domain or the port. */
export function getMachine(hostOrUrl: string): number {
  return Number(/(\d+)(?:\.[a-z.]+)?(?::\d+)?$/.exec(hostOrUrl)?.[1]);
}

/** Where a client connects. */
export interface Endpoint {
  readonly scheme: Scheme;
  readonly address: string;
  readonly port: number;
}

export const format = ({ scheme, address, port }: Endpoint): string => `${scheme}://${address}:${port}`;

/** The flags of a member's client port. */
export interface Listener {
  readonly scheme: Scheme;
  readonly port: number;
  /** The host that it advertises. On the second network, it only listens there. */
  readonly host: "address" | "name" | "second network";
  readonly demandsCertificate: boolean;
}

export interface EtcdCluster {
  readonly id: bigint;
  /** The list that its majority has. */
  members: readonly Member[];
  revision: bigint;
  raftIndex: bigint;
  hasUsers: boolean;
  /** Whether it has booted from another open token of the same service. */
  readonly hasOtherToken: boolean;
}

/** A member's process and its disk. */
export interface Process {
  readonly machine: number;
  readonly id: bigint;
  readonly name: string;
  readonly peerUrl: string;
  readonly cluster: EtcdCluster;
  /** The list that it has last heard. */
  members: readonly Member[];
  listener: Listener;
  peerDemandsCertificate: boolean;
  /** A process that hangs accepts connections, and answers none. */
  state: "running" | "stopped" | "hung";
  isIsolated: boolean;
  /** Set if it only listens for clients on localhost, whatever it advertises. */
  isLocalOnly: boolean;
  /** Whether it has had a leader since its start. Until then, etcd answers no client. */
  isReady: boolean;
  hasLeader: boolean;
}

export type Founder = Pick<Process, "machine" | "name" | "peerUrl" | "listener">;

export class Machines {
  readonly processes = new Map<number, Process>();

  /**
   * Starts a cluster, and wipes what its machines ran. The IDs are etcd's, so the same URLs and token give the same IDs.
   * @param token `--initial-cluster-token`, or the discovery URL.
   */
  found(founders: readonly Founder[], token: string, changes: Partial<EtcdCluster> = {}): EtcdCluster {
    const members = founders.map(({ name, peerUrl }) =>
      toMember(computeMemberId([peerUrl], token), name, peerUrl),
    );
    const cluster: EtcdCluster = {
      id: computeClusterId(members.map(({ id }) => id)),
      members,
      revision: 1n,
      raftIndex: FIRST_RAFT_INDEX,
      hasUsers: false,
      hasOtherToken: false,
      ...changes,
    };
    for (const founder of founders)
      this.#install(cluster, computeMemberId([founder.peerUrl], token), founder);
    return cluster;
  }

  /** Returns the new member's process, which has not started yet. */
  add(cluster: EtcdCluster, founder: Founder, isLearner: boolean, nowMs: number): Process {
    const id = computeMemberId([founder.peerUrl], "", nowMs);
    cluster.members = [...cluster.members, { ...toMember(id, "", founder.peerUrl), isLearner }];
    return Object.assign(this.#install(cluster, id, founder), { state: "stopped" });
  }

  /** `--force-new-cluster` keeps both IDs and the log. */
  forceNewCluster(process: Process): EtcdCluster {
    const members = process.members.filter(({ id }) => id === process.id);
    const cluster = { ...process.cluster, members: members.map((it) => ({ ...it, isLearner: false })) };
    this.wipe(process.cluster);
    this.#install(cluster, process.id, process);
    return cluster;
  }

  wipe(cluster: EtcdCluster): void {
    for (const { machine } of this.list(cluster)) this.processes.delete(machine);
  }

  /** Includes the members that have been removed, and still have their disks. */
  list(cluster: EtcdCluster): Process[] {
    return [...this.processes.values()].filter((process) => process.cluster === cluster);
  }

  listVoters(cluster: EtcdCluster): Process[] {
    return this.list(cluster).filter(isVoter);
  }

  hasQuorum(cluster: EtcdCluster): boolean {
    return isMajority(this.listVoters(cluster).filter(isConnected).length, countVoters(cluster));
  }

  /** Lets Raft do its work: members that have a leader publish their names and client URLs, and learn the list. */
  settle(): void {
    for (const [cluster, all] of Map.groupBy(this.processes.values(), (process) => process.cluster)) {
      const hasQuorum = this.hasQuorum(cluster);
      for (const process of all) {
        const member = findMember(process);
        // Its peers tell a member that it has been removed, and it exits.
        if (member === undefined && hasQuorum && isConnected(process)) process.state = "stopped";
        process.hasLeader = hasQuorum && isConnected(process);
        process.isReady = process.hasLeader || (process.isReady && process.state !== "stopped");
        const clientUrl = getClientUrl(process);
        if (!process.hasLeader || member?.clientUrls[0] === clientUrl) continue;
        const published = { name: process.name, clientUrls: [clientUrl] };
        cluster.members = cluster.members.map((it) => (it === member ? { ...it, ...published } : it));
      }
      for (const process of all) if (process.hasLeader) process.members = cluster.members;
    }
  }

  /** Returns the process that accepts a connection there, whatever its scheme. */
  findListening({ address, port }: Endpoint): Process | undefined {
    const process = this.processes.get(getMachine(address));
    if (process === undefined || process.state === "stopped" || process.isLocalOnly) return undefined;
    return process.listener.port === port && getListenAddress(process) === address ? process : undefined;
  }

  /** Returns the process that serves a client there, which has all the certificates and passwords that it needs. */
  findServing(endpoint: Endpoint): Process | undefined {
    const process = this.findListening(endpoint);
    return process?.listener.scheme === endpoint.scheme && serves(process) ? process : undefined;
  }

  #install(cluster: EtcdCluster, id: bigint, { machine, name, peerUrl, listener }: Founder): Process {
    const process: Process = {
      machine,
      id,
      name,
      peerUrl,
      cluster,
      members: cluster.members,
      listener,
      peerDemandsCertificate: false,
      state: "running",
      isIsolated: false,
      isLocalOnly: false,
      isReady: false,
      hasLeader: false,
    };
    this.processes.set(machine, process);
    return process;
  }
}

function toMember(id: bigint, name: string, peerUrl: string): Member {
  return { id, name, peerUrls: [peerUrl], clientUrls: [], isLearner: false };
}

export const getMemberMachine = ({ peerUrls }: Member): number => getMachine(peerUrls[0] ?? "");

export function countVoters({ members }: Pick<EtcdCluster, "members">): number {
  return members.filter(({ isLearner }) => !isLearner).length;
}

export function findMember({ cluster, id }: Process): Member | undefined {
  return cluster.members.find((member) => member.id === id);
}

export const isVoter = (process: Process): boolean => findMember(process)?.isLearner === false;
export const serves = (process: Process): boolean => process.hasLeader && isVoter(process);
const isConnected = ({ state, isIsolated }: Process): boolean => state === "running" && !isIsolated;

export function getListenAddress({ machine, listener }: Process): string {
  return listener.host === "second network" ? getSecondAddress(machine) : getAddress(machine);
}

export function getClientUrl(process: Process): string {
  const { scheme, host, port } = process.listener;
  return `${scheme}://${host === "name" ? getHostName(process.machine) : getListenAddress(process)}:${port}`;
}
