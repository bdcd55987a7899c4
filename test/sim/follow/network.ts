/** What lies between the service and the machines: firewalls and a resolver. It says what the service would hear. */
import type { ClientAnswer } from "#discovery/rules/follow/look.ts";
import type { Cluster } from "#etcd-api/peers/choose-cluster.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import type { VirtualTime } from "../virtual-time.ts";
import { type Endpoint, findMember, format, getAddress, getMachine, type Machines } from "./etcd.ts";

/** How long the system's resolver takes if a name server is slow, or dead. */
const LOOKUP_MS = { quick: 0, slow: 3000, dead: 10_000 };

export type Firewall = "drop" | "reject";
export type PeerReply = Cluster | "locked" | "refused" | "timeout";

/** Something that the service has asked, and what it has heard. */
export type Exchange =
  | { readonly port: "peer"; readonly machine: number; readonly reply: PeerReply }
  | { readonly port: "client"; readonly machine: number; readonly url: string; readonly reply: ClientAnswer };

export class Network {
  /** By machine. They only stop the service, and neither the members nor their clients. */
  readonly peerFirewalls = new Map<number, Firewall>();
  readonly clientFirewalls = new Map<number, Firewall>();
  /** The name server of the machines' host names, as the service finds it. */
  nameServer: keyof typeof LOOKUP_MS = "quick";
  /** The names of another token's members, which time out. */
  deadNames: readonly string[] = [];
  /** The machines whose names the service has resolved since its start, and when each other one last failed. */
  readonly resolved = new Set<number>();
  readonly failedAt = new Map<number, number>();
  /** The exchanges of the present look. */
  readonly exchanges: Exchange[] = [];
  readonly #machines: Machines;
  readonly #time: VirtualTime;

  constructor(machines: Machines, time: VirtualTime) {
    this.#machines = machines;
    this.#time = time;
  }

  /** Stands in for the system's resolver. */
  async resolve(name: string): Promise<readonly string[]> {
    const isOurs = !this.deadNames.includes(name) && name.endsWith(".corp.test");
    const server = isOurs ? this.nameServer : "dead";
    if (server !== "quick") await this.#time.sleep(LOOKUP_MS[server]);
    const machine = getMachine(name);
    if (server === "dead") {
      if (isOurs) this.failedAt.set(machine, this.#time.now);
      throw new Error(`getaddrinfo EAI_AGAIN ${name}`);
    }
    this.resolved.add(machine);
    return [getAddress(machine)];
  }

  askPeer(machine: number): PeerReply {
    const reply = this.peekPeer(machine);
    this.exchanges.push({ port: "peer", machine, reply });
    return reply;
  }

  askClient(endpoint: Endpoint, wantsUser: boolean): ClientAnswer {
    const reply = this.peekClient(endpoint, wantsUser);
    this.exchanges.push({
      port: "client",
      machine: getMachine(endpoint.address),
      url: format(endpoint),
      reply,
    });
    return reply;
  }

  /** Returns what `GET /members` would give. A member answers that without a leader, from its last list. */
  peekPeer(machine: number): PeerReply {
    const firewall = this.peerFirewalls.get(machine);
    if (firewall !== undefined) return firewall === "drop" ? "timeout" : "refused";
    const process = this.#machines.processes.get(machine);
    if (process === undefined || process.state === "stopped") return "refused";
    if (process.state === "hung") return "timeout";
    return process.peerDemandsCertificate
      ? "locked"
      : { clusterId: process.cluster.id, members: process.members };
  }

  /** Returns what Status would give, or the health check where Status wants a user. */
  peekClient(endpoint: Endpoint, wantsUser = false): ClientAnswer {
    const firewall = this.clientFirewalls.get(getMachine(endpoint.address));
    if (firewall !== undefined) return { type: firewall === "drop" ? "unclear" : "refused" };
    const process = this.#machines.findListening(endpoint);
    if (process === undefined) return { type: "refused" };
    const { cluster, listener, hasLeader } = process;
    if (process.state === "hung" || !process.isReady) return { type: "mute" };
    if (listener.scheme !== endpoint.scheme)
      return { type: listener.scheme === "https" ? "closed" : "locked" };
    if (listener.scheme === "https" && listener.demandsCertificate) return { type: "locked" };
    if (cluster.hasUsers || wantsUser)
      return findMember(process)?.isLearner ? { type: "unclear" } : { type: "health", hasLeader };
    const leader = this.#machines.listVoters(cluster).find((it) => it.hasLeader);
    return {
      type: "status",
      clusterId: formatId(cluster.id),
      leaderId: hasLeader && leader ? formatId(leader.id) : undefined,
      version: "3.6.0",
      revision: cluster.revision,
      raftIndex: cluster.raftIndex,
      dbBytes: 20_480,
      alarms: [],
    };
  }
}
