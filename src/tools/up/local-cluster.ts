/**
 * Runs the processes of a planned cluster. It starts them in stages: the discovery service, the founding members, and
 * then the extra members, which become proxies.
 */

import { DiscoveryClient } from "#client/discovery-client.ts";
import { EnvironmentError, RefusedError } from "#lib/errors.ts";
import { plural } from "#lib/plural.ts";
import { Child } from "./child.ts";
import type { ControlAction } from "./control-socket.ts";
import type { ClusterFolder } from "./folder.ts";
import {
  clientUrl,
  extrasOf,
  foundersOf,
  memberFlags,
  memberVariables,
  newTokenOf,
  type Plan,
  type PlannedMember,
  SERVICE,
  serviceArguments,
  serviceUrl,
} from "./plan.ts";
import { probeMember, probeProxy, probeService } from "./probe.ts";
import { leaderAmong, type ProcessState, type ProcessStatus } from "./process-state.ts";
import { Reaper } from "./reaper.ts";

/** A process that still runs this long after SIGTERM gets SIGKILL. */
const STOP_GRACE_MS = 10_000;

export interface LocalClusterOptions {
  readonly plan: Plan;
  readonly folder: ClusterFolder;
  /** The program that runs as service and member. */
  readonly quorate: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Whether the folder is removed on exit (`--rm`). */
  readonly isRemoved: boolean;
  /** Additional flags for every member. */
  readonly moreFlags: readonly string[];
}

type Stage = "service" | "founders" | "extras" | "up";

export class LocalCluster {
  readonly #options: LocalClusterOptions;
  readonly #reaper = new Reaper();
  readonly #children = new Map<string, Child>();
  #plan: Plan;
  /** The number of founders that must start: all for a new cluster, a quorum for an existing one. */
  readonly #needed: number;
  #stage: Stage = "service";
  #statuses: readonly ProcessStatus[] = [];

  constructor(options: LocalClusterOptions) {
    this.#options = options;
    const { plan, folder, quorate } = options;
    this.#plan = plan;
    this.#needed = plan.discoveryUrl === "" ? plan.size : Math.floor(plan.size / 2) + 1;
    this.#start(SERVICE, [quorate, ...serviceArguments(plan, folder.dataOf(SERVICE))]);
  }

  /** Probes every process that has been started. */
  async probe(): Promise<readonly ProcessStatus[]> {
    const { members } = this.#plan;
    const all = [this.#statusOf(SERVICE, serviceUrl(this.#plan), probeService)];
    for (const member of members) {
      const isProxy = this.#options.folder.isProxy(member.name);
      all.push(this.#statusOf(member.name, clientUrl(member), isProxy ? probeProxy : probeMember));
    }
    this.#statuses = (await Promise.all(all)).filter((status) => status !== undefined);
    return this.#statuses;
  }

  /**
   * Starts the next stage if the last probe shows that the current one is ready.
   * @returns whether the cluster is up. @throws EnvironmentError cannot_form, no_token.
   */
  async advance(): Promise<boolean> {
    const statuses = this.#statuses;
    const typeOf = (name: string): ProcessState["type"] | undefined =>
      statuses.find((status) => status.name === name)?.state.type;
    if (this.#stage === "service") {
      if (typeOf(SERVICE) === "ended") throw this.#cannotForm("without the discovery service");
      if (typeOf(SERVICE) !== "service") return false;
      await this.#getToken();
      for (const member of foundersOf(this.#plan)) this.#startMember(member);
      this.#stage = "founders";
    } else if (this.#stage === "founders") {
      const running = foundersOf(this.#plan).filter(({ name }) => typeOf(name) !== "ended");
      if (running.length < this.#needed)
        throw this.#cannotForm(`with ${running.length} of ${plural(this.#plan.size, "member")}`);
      if (leaderAmong(statuses) === undefined || running.some(({ name }) => typeOf(name) !== "member"))
        return false;
      for (const member of extrasOf(this.#plan)) this.#startMember(member);
      this.#stage = "extras";
    }
    if (this.#stage === "extras" && extrasOf(this.#plan).every(({ name }) => isSettled(typeOf(name))))
      this.#stage = "up";
    return this.#stage === "up";
  }

  /** @returns a description of the result. @throws RefusedError. */
  async perform(action: ControlAction, given: string): Promise<string> {
    const name = given === "leader" ? leaderAmong(this.#statuses)?.name : given;
    if (name === undefined)
      throw new RefusedError("no_leader", "the cluster has no leader; try again, or name a member");
    const child = this.#children.get(name);
    if (child === undefined) {
      const names = [...this.#children.keys()].join(", ");
      throw new RefusedError(
        "no_such_member",
        `unknown name ${JSON.stringify(name)}; expected one of ${names}`,
      );
    }
    const { type } = child.state;
    const needs = { kill: ["running", "paused"], pause: ["running"], resume: ["paused"], start: ["ended"] }[
      action
    ];
    if (!needs.includes(type)) {
      const state = type === "ended" ? "is not running" : type === "paused" ? "is paused" : "is running";
      throw new RefusedError("wrong_state", `${name} ${state}: nothing to ${action}`);
    }
    if (action === "kill") await child.end("SIGKILL");
    else child[action]();
    return `${name} ${{ kill: "killed", pause: "paused", resume: "resumed", start: "started" }[action]}`;
  }

  /** Stops the members first, because they may need the service while they shut down. */
  async stop(): Promise<void> {
    const children = [...this.#children.values()];
    const members = children.filter(({ name }) => name !== SERVICE);
    for (const group of [members, children]) await Promise.all(group.map(stopInTime));
    this.#reaper.close();
  }

  /** Kills all processes at once. Acknowledged writes survive this. */
  async kill(): Promise<void> {
    await Promise.all([...this.#children.values()].map((child) => child.end("SIGKILL")));
  }

  async #statusOf(
    name: string,
    address: string,
    probe: (url: string) => Promise<ProcessState | undefined>,
  ): Promise<ProcessStatus | undefined> {
    const child = this.#children.get(name);
    if (child === undefined) return undefined;
    const probed = child.state.type === "running" ? await probe(address) : undefined;
    // The process may have exited during the probe.
    const { state } = child;
    if (state.type !== "running") return { name, address, state };
    const before = this.#statuses.find((status) => status.name === name)?.state.type ?? "starting";
    const isNew = before === "starting" || before === "ended";
    return { name, address, state: probed ?? { type: isNew ? "starting" : "silent" } };
  }

  async #getToken(): Promise<void> {
    if (this.#plan.discoveryUrl !== "") return;
    const { url } = await new DiscoveryClient(serviceUrl(this.#plan)).create(newTokenOf(this.#plan));
    this.#plan = { ...this.#plan, discoveryUrl: url };
    this.#options.folder.write(this.#plan);
  }

  #startMember(member: PlannedMember): void {
    const { folder, quorate, moreFlags } = this.#options;
    const { etcd } = this.#plan;
    const program = etcd === "" ? [quorate, "node"] : [etcd];
    const flags = memberFlags(this.#plan, member, folder.dataOf(member.name), moreFlags);
    this.#start(member.name, [...program, ...flags], memberVariables(this.#plan));
  }

  #start(name: string, command: readonly string[], variables: Readonly<Record<string, string>> = {}): void {
    const { folder } = this.#options;
    const environment = { ...this.#options.environment, ...variables };
    const changed = (): void =>
      this.#reaper.watch([...this.#children.values()].flatMap(({ group }) => group ?? []));
    const child = new Child({ name, command, environment, changed, logFile: folder.logOf(name) });
    this.#children.set(name, child);
    child.start();
  }

  #cannotForm(how: string): EnvironmentError {
    return new EnvironmentError(
      "cannot_form",
      `the cluster cannot form ${how}; ${this.#options.isRemoved ? "run without --rm to keep the logs" : `see the logs in ${this.#options.folder.path}`}`,
    );
  }
}

const isSettled = (type: ProcessState["type"] | undefined): boolean =>
  type !== undefined && type !== "starting";

async function stopInTime(child: Child): Promise<void> {
  const timer = setTimeout(() => void child.end("SIGKILL"), STOP_GRACE_MS);
  await child.end("SIGTERM").finally(() => clearTimeout(timer));
}
