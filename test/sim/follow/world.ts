/** A token, its cluster and its owner, among other clusters on a few machines. */
import { computeDiscoveryMemberId } from "#discovery/rules/registration/member-id.ts";
import type { TokenSettings } from "#discovery/rules/settings.ts";
import * as make from "#test/unit/discovery/support/make.ts";
import { EventCounts } from "../event-counts.ts";
import { Random } from "../random.ts";
import { Trace } from "../trace.ts";
import { VirtualTime } from "../virtual-time.ts";
import { FOLLOW_STATES } from "./coverage.ts";
import {
  DOMAIN,
  type Endpoint,
  type EtcdCluster,
  type Founder,
  getAddress,
  getHostName,
  getListenAddress,
  type Listener,
  MACHINES,
  Machines,
  type Process,
  type Scheme,
} from "./etcd.ts";
import { Network } from "./network.ts";
import { Service } from "./service.ts";

/** etcd's default for `--initial-cluster-token`, which most static clusters and restores keep. */
export const STATIC_TOKEN = "etcd-cluster";

export class World {
  readonly random: Random;
  readonly trace: Trace;
  readonly states = new EventCounts(FOLLOW_STATES);
  readonly time = new VirtualTime();
  readonly machines = new Machines();
  readonly network = new Network(this.machines, this.time);
  readonly service: Service;
  readonly kind: "open" | "dns";
  readonly peerScheme: Scheme;
  /** How the peer URLs name their machines. Members that boot from a DNS token have names in its domain. */
  readonly peerHost: "address" | "name" | "domain";
  /** The cluster that the token's clients want. */
  own: EtcdCluster;
  /** The flags that the owner gives to members from now on. */
  listener: Listener;
  settings: TokenSettings;
  /** The machines that a DNS token lists. Machine `n` is listed as `m<n>`. */
  readonly listed = new Set<number>();
  /** This much time passes before the next step, in which nothing happens. */
  idleMs = 0;

  constructor(seed: number, keptLines: number) {
    const random = new Random(seed);
    this.random = random;
    this.trace = new Trace(keptLines);
    this.kind = random.pick(["open", "open", "dns"]);
    this.peerScheme = random.pick(["http", "http", "https"]);
    this.peerHost = random.pick(["address", "address", "name", this.kind === "dns" ? "domain" : "address"]);
    this.listener = {
      scheme: random.pick(["http", this.peerScheme, this.peerScheme, "https"]),
      port: random.pick([2379, 2379, 4001]),
      host: random.pick(["address", "address", "address", "address", "name", "name", "second network"]),
      demandsCertificate: random.chance(200),
    };
    const isSplit = this.listener.host === "second network";
    this.settings = { domain: DOMAIN, ...(isSplit && random.chance(800) && { clientHost: "advertised" }) };

    const founders = MACHINES.slice(0, random.pick([1, 3, 3, 3, 5])).map((n) => this.describeMember(n));
    const url = `${make.BASE_URL}/${make.TOKEN}`;
    const hasUsers = random.chance(250);
    this.own = this.machines.found(founders, this.kind === "open" ? url : STATIC_TOKEN, { hasUsers });
    this.service = new Service(this.#createToken(founders, url), this.network, this.time);
    const { kind, peerHost, peerScheme, listener, settings } = this;
    this.note(
      JSON.stringify({ kind, size: founders.length, peerScheme, peerHost, listener, hasUsers, settings }),
    );
  }

  /** Returns the flags of a member of the owner's on this machine. */
  describeMember(machine: number): Founder {
    const isInDomain = this.peerHost === "domain" && (this.listed.size === 0 || this.listed.has(machine));
    const peerUrl = isInDomain ? `${this.peerScheme}://m${machine}.${DOMAIN}:2380` : this.getPeerUrl(machine);
    return { machine, name: `m${machine}`, peerUrl, listener: this.listener };
  }

  /** Returns a machine's peer URL without the token's help. */
  getPeerUrl(machine: number): string {
    return `${this.peerScheme}://${this.peerHost === "name" ? getHostName(machine) : getAddress(machine)}:2380`;
  }

  /** Whether the token stands for a member on this machine. A DNS token's list is its owner's word. */
  isListed(machine: number): boolean {
    return this.kind === "open" || this.listed.has(machine);
  }

  /** Returns where the manual says that clients are sent for a member. The settings win, even if they are wrong. */
  getEndpoint(process: Process): Endpoint {
    const { clientHost, clientPort, clientScheme } = this.settings;
    const address = clientHost === "advertised" ? getListenAddress(process) : getAddress(process.machine);
    return {
      scheme: clientScheme ?? process.listener.scheme,
      address,
      port: clientPort ?? process.listener.port,
    };
  }

  set(settings: TokenSettings): void {
    this.settings = { ...this.settings, ...settings };
    this.service.set(settings);
  }

  setListed(machine: number, isListed: boolean): void {
    this.service.setMember(`m${machine}`, isListed ? this.getPeerUrl(machine) : undefined);
    if (isListed) this.listed.add(machine);
    else this.listed.delete(machine);
  }

  note(text: string): void {
    this.trace.event(Math.round(this.time.now / 1000), text.length, this.service.writes, 0, () => text);
  }

  #createToken(founders: readonly Founder[], url: string) {
    const { settings } = this;
    if (this.kind === "dns") {
      for (const { machine } of founders) this.listed.add(machine);
      const members = founders.map(({ name, machine }) => ({ name, peerUrl: this.getPeerUrl(machine) }));
      return make.newDnsCluster(members, { settings });
    }
    const requests = founders.map(({ machine, name, peerUrl }) =>
      make.request(machine, { id: computeDiscoveryMemberId([peerUrl], url), value: `${name}=${peerUrl}` }),
    );
    return make.withRegistrations(make.newCluster(founders.length, { settings }), ...requests);
  }
}
