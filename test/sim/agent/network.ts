/** The routes between machines, and the calls at agents' ports. */

import type { AgentNetwork, MemberNetwork } from "#agent/machine.ts";
import {
  type AgentApi,
  type BackupRequest,
  NoAnswerError,
  type RestartOrder,
} from "#agent/rules/agent-api.ts";
import type { ConnectionFailure } from "#agent/rules/machine-survey.ts";
import { isExpectedError } from "#lib/errors.ts";
import { ATTACKER_ADDRESS, ATTACKER_URL } from "./attacker.ts";
import { watchRestart } from "./checkers/restart-is-safe.ts";
import { ClusterClient } from "./etcd/cluster-client.ts";
import type { EtcdMember } from "./etcd/etcd-member.ts";
import type { Host } from "./host.ts";
import type { Computer, Process } from "./process.ts";
import { TRAP_HOST } from "./service.ts";
import type { World } from "./world.ts";

type Port = "agent" | "member";
/** Returns true for the connections that cannot be opened. */
export type Firewall = (from: Computer, to: Computer, port: Port) => boolean;

const DIAL_TIMEOUT_MS = 1000;
const TIMED_OUT: ConnectionFailure = { type: "timeout", text: "timed out" };
const REFUSED: ConnectionFailure = { type: "refused", text: "connection refused" };
const OTHER_PROGRAM: ConnectionFailure = { type: "foreign", text: "another program answers" };
const REJECTED: ConnectionFailure = { type: "certificate", text: "certificate has expired" };

export class Network {
  readonly firewalls = new Set<Firewall>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** Adds a firewall, and returns a function that removes it. */
  block(firewall: Firewall): () => void {
    this.firewalls.add(firewall);
    return () => void this.firewalls.delete(firewall);
  }

  /** Separates these machines from all others, and returns a function that ends the partition. */
  partition(...side: readonly Computer[]): () => void {
    return this.block((from, to) => side.includes(from) !== side.includes(to));
  }

  /**
   * Lets the machine pass its checks, and then closes its peer port as soon as it is first added to a cluster. Returns
   * a function that opens the port.
   */
  closePeerPortOnceAdded(host: Host): () => void {
    let isClosed = false;
    return this.block((_from, to, port) => {
      isClosed ||= host.admittedTo !== undefined || host.volume.data !== undefined;
      return isClosed && to === host && port === "member";
    });
  }

  hasRoute(from: Computer, to: Computer, port: Port): boolean {
    if (from === to) return true;
    for (const blocks of this.firewalls) if (blocks(from, to, port)) return false;
    return true;
  }

  /** The member that accepts a connection at a peer URL, even if it is paused. */
  findListener(from: Computer, url: string | undefined): EtcdMember | undefined {
    const host = this.#world.hosts.find((each) => each.url === url);
    return host !== undefined && this.hasRoute(from, host, "member") ? host.member : undefined;
  }

  findMember(from: Computer, url: string | undefined): EtcdMember | undefined {
    const member = this.findListener(from, url);
    return member?.isActive ? member : undefined;
  }

  openAgents(process: Process): AgentNetwork {
    return {
      connect: (address, signal) => ({
        status: () => this.#call(process, address, signal, (api) => api.status()),
        inspect: (query) => this.#call(process, address, signal, (api) => api.inspect(query)),
        greet: (greeting) => this.#call(process, address, signal, (api) => api.greet(greeting)),
        callBack: (caller) => this.#call(process, address, signal, (api) => api.callBack(caller)),
        freeze: (attempt) => this.#call(process, address, signal, (api) => api.freeze(attempt)),
        recover: (order) => this.#call(process, address, signal, (api) => api.recover(order)),
        backUp: (request) => this.#call(process, address, signal, (api) => this.#backUp(api, request)),
        previewLeases: (backup) => this.#call(process, address, signal, (api) => api.previewLeases(backup)),
        restorePrefix: (order) => this.#call(process, address, signal, (api) => api.restorePrefix(order)),
        discardPrefix: (order) => this.#call(process, address, signal, (api) => api.discardPrefix(order)),
        restart: (order) => this.#call(process, address, signal, (api) => this.#restart(api, order)),
      }),
      probePeer: async (url) => {
        await this.#dial(process, [url]);
        const member = this.findListener(process.place, url);
        if (member === undefined) return this.#isHeld(process.place, url) ? OTHER_PROGRAM : TIMED_OUT;
        if (member.isActive && member.host !== process.place) member.data.cluster.reachedUrls.add(url);
        return member.isActive
          ? { type: "member", clusterId: member.data.cluster.id }
          : { type: "listening" };
      },
    };
  }

  openMembers(process: Process, signal: AbortSignal): MemberNetwork {
    const { attacker } = this.#world;
    return {
      readMemberLists: async (urls) => {
        await this.#dial(process, urls);
        const views = urls.flatMap(
          (url) =>
            (url === ATTACKER_URL ? attacker.cluster : this.findMember(process.place, url)?.status.cluster) ??
            [],
        );
        return views.map(({ clusterId, members }) => ({
          clusterId,
          members,
        }));
      },
      isServing: async ({ id, peerUrls }) => {
        await this.#dial(process, peerUrls);
        return this.findMember(process.place, peerUrls[0])?.id === id;
      },
      observeProtection: async ({ peerUrls }) => {
        await this.#dial(process, peerUrls);
        const protection = this.findMember(process.place, peerUrls[0])?.host.protection;
        return protection === undefined ? {} : { peer: protection.peer, client: protection.client };
      },
      openCluster: (location) =>
        attacker.openCluster(process, location, signal) ?? new ClusterClient(process, location, signal),
    };
  }

  async #backUp(api: AgentApi, request: BackupRequest): ReturnType<AgentApi["backUp"]> {
    const host = this.#world.hosts.find(({ agent }) => agent?.api === api);
    const requests = host?.agent?.backupRequests;
    requests?.add(request);
    try {
      return await api.backUp(request);
    } finally {
      requests?.delete(request);
    }
  }

  #restart(api: AgentApi, order: RestartOrder): ReturnType<AgentApi["restart"]> {
    const host = this.#world.hosts.find(({ agent }) => agent?.api === api);
    if (host !== undefined) host.crashes = [];
    return host === undefined ? api.restart(order) : watchRestart(host, order, api);
  }

  #isHeld(from: Computer, url: string): boolean {
    return this.#world.hosts.some(
      (host) => host.url === url && host.portHolder?.isAlive && this.hasRoute(from, host, "member"),
    );
  }

  #dial({ place, sleep }: Process, urls: readonly string[]): Promise<void> {
    const { hosts, random } = this.#world;
    this.#world.check(
      !urls.some((url) => url.includes(TRAP_HOST)),
      "no-foreign-request",
      `${place.name} dials the service's trap`,
    );
    const isQuick = urls.every((url) =>
      hosts.some((host) => host.url === url && host.isOn && this.hasRoute(place, host, "member")),
    );
    return sleep(isQuick ? random.between(1, 30) : DIAL_TIMEOUT_MS);
  }

  #call<T>(
    client: Process,
    address: string,
    signal: AbortSignal,
    invoke: (api: AgentApi) => Promise<T>,
  ): Promise<T> {
    const world = this.#world;
    const { random, attacker, settings } = world;
    return client.wait(signal, (resolve, reject) => {
      const fail = (failure: ConnectionFailure): void =>
        client.after(failure === TIMED_OUT ? settings.timeoutMs : 5, () =>
          reject(new NoAnswerError(address, failure)),
        );
      if (address === ATTACKER_ADDRESS && attacker.cluster !== undefined)
        return client.after(5, () => void invoke(attacker).then(resolve, reject));
      const host = world.hosts.find((each) => each.agentAddress === address);
      if (!host?.isOn || !this.hasRoute(client.place, host, "agent") || world.shouldInject("lostCall", 15))
        return fail(TIMED_OUT);
      if (host.agent === undefined) return fail(REFUSED);
      if (host.has("expired")) return fail(REJECTED);
      const { process: server, api } = host.agent;
      const delayMs = random.between(1, world.shouldInject("delayedCall", 25) ? 15_000 : 30);
      if (delayMs > settings.timeoutMs || server.isPaused) fail(TIMED_OUT);
      const reset = (): void => fail(REFUSED);
      server.onExit.add(reset);
      const respond = (deliver: () => void): void => {
        if (!server.isAlive) return;
        server.onExit.delete(reset);
        if (!this.hasRoute(client.place, host, "agent") || world.shouldInject("lostResponse", 15))
          return fail(TIMED_OUT);
        client.after(random.between(1, world.shouldInject("delayedCall", 15) ? 4000 : 30), deliver);
      };
      server.after(delayMs, () => {
        invoke(api).then(
          (result) => respond(() => resolve(result)),
          (error: unknown) =>
            isExpectedError(error) || !server.isAlive ? respond(() => reject(error)) : world.fail(error),
        );
      });
    });
  }
}
