/**
 * Runs the processes of a planned cluster. It comes up in stages, each of which waits for what the one before brought: the
 * discovery service, the founders with a token of it, and then those who find the cluster full.
 */
import { setTimeout as pause } from "node:timers/promises";
import { EnvironmentError, RefusedError } from "../../lib/errors.ts";
import { requestMember } from "../../wire/net/http-client.ts";
import { Child } from "./child.ts";
import type { ControlAction } from "./control-socket.ts";
import type { ClusterFolder } from "./folder.ts";
import {
  clientUrl,
  extrasOf,
  foundersOf,
  memberFlags,
  memberVariables,
  newTokenPath,
  type Plan,
  type PlannedMember,
  SERVICE,
  serviceArguments,
  serviceUrl,
} from "./plan.ts";
import { probeMember, probeProxy, probeService } from "./probe.ts";
import { leaderAmong, type ProcessState, type ProcessStatus } from "./process-state.ts";
import { startKeeper } from "./reaper.ts";

/** Who has not ended this long after it was told to is ended. */
const STOP_GRACE_MS = 10_000;
const TOKEN_TIMEOUT_MS = 10_000;

export interface LocalClusterOptions {
  readonly plan: Plan;
  readonly folder: ClusterFolder;
  /** The program that runs as service and member. */
  readonly quorate: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Its folder goes when it ends. */
  readonly isRemoved: boolean;
  /** For each member, besides its own. */
  readonly moreFlags: readonly string[];
}

type Stage = "service" | "founders" | "extras" | "up";

export class LocalCluster {
  readonly #options: LocalClusterOptions;
  readonly #keeper = startKeeper();
  readonly #children = new Map<string, Child>();
  #plan: Plan;
  /** Of the founders, to begin with: all for a new cluster, a quorum for one that has been. */
  readonly #needed: number;
  #stage: Stage = "service";
  #sights: readonly ProcessStatus[] = [];

  constructor(options: LocalClusterOptions) {
    this.#options = options;
    const { plan, folder, quorate } = options;
    this.#plan = plan;
    this.#needed = plan.discoveryUrl === "" ? plan.size : Math.floor(plan.size / 2) + 1;
    this.#start(SERVICE, [quorate, ...serviceArguments(plan, folder.dataOf(SERVICE))]);
  }

  /** Asks every process, and starts those whose time has come. @throws EnvironmentError cannot_form, no_token. */
  async look(): Promise<readonly ProcessStatus[]> {
    const { members } = this.#plan;
    const all = [this.#lookAt(SERVICE, serviceUrl(this.#plan), probeService)];
    for (const member of members) {
      const isProxy = this.#options.folder.isProxy(member.name);
      all.push(this.#lookAt(member.name, clientUrl(member), isProxy ? probeProxy : probeMember));
    }
    this.#sights = (await Promise.all(all)).filter((sight) => sight !== undefined);
    return this.#sights;
  }

  /**
   * Starts those whose time has come, by what was seen last.
   * @returns whether all are up. @throws EnvironmentError cannot_form, no_token.
   */
  async goOn(): Promise<boolean> {
    const sights = this.#sights;
    const seen = (name: string): ProcessState["type"] | undefined =>
      sights.find((sight) => sight.name === name)?.seen.type;
    if (this.#stage === "service") {
      if (seen(SERVICE) === "ended") throw this.#cannotForm("without the discovery service");
      if (seen(SERVICE) !== "service") return false;
      await this.#getToken();
      for (const member of foundersOf(this.#plan)) this.#startMember(member);
      this.#stage = "founders";
    } else if (this.#stage === "founders") {
      const running = foundersOf(this.#plan).filter(({ name }) => seen(name) !== "ended");
      if (running.length < this.#needed)
        throw this.#cannotForm(`with ${running.length} of ${this.#plan.size} members`);
      if (leaderAmong(sights) === undefined || running.some(({ name }) => seen(name) !== "member"))
        return false;
      for (const member of extrasOf(this.#plan)) this.#startMember(member);
      this.#stage = "extras";
    }
    if (this.#stage === "extras" && extrasOf(this.#plan).every(({ name }) => isSettled(seen(name))))
      this.#stage = "up";
    return this.#stage === "up";
  }

  /** @returns what was done. @throws RefusedError. */
  async obey(order: ControlAction, given: string): Promise<string> {
    const name = given === "leader" ? leaderAmong(this.#sights)?.name : given;
    if (name === undefined)
      throw new RefusedError("no_leader", "nobody leads now; try again, or give a name");
    const child = this.#children.get(name);
    if (child === undefined) {
      const names = [...this.#children.keys()].join(", ");
      throw new RefusedError(
        "no_such_member",
        `there is no ${JSON.stringify(name)} here; there are ${names}`,
      );
    }
    const { type } = child.state;
    const needs = { kill: ["running", "paused"], pause: ["running"], resume: ["paused"], start: ["ended"] }[
      order
    ];
    if (!needs.includes(type)) {
      const state = type === "ended" ? "does not run" : type === "paused" ? "is paused" : "runs";
      throw new RefusedError("wrong_state", `${name} ${state}: nothing to ${order}`);
    }
    if (order === "kill") await child.end("SIGKILL");
    else child[order]();
    return `${name} ${{ kill: "is killed", pause: "is paused", resume: "goes on", start: "starts" }[order]}`;
  }

  /** Members first: what they do as they leave may need the service. */
  async stop(): Promise<void> {
    const children = [...this.#children.values()];
    const members = children.filter(({ name }) => name !== SERVICE);
    for (const group of [members, children]) await Promise.all(group.map(stopInTime));
    this.#keeper.close();
  }

  /** At once, with the loss of nothing that was acknowledged. */
  async kill(): Promise<void> {
    await Promise.all([...this.#children.values()].map((child) => child.end("SIGKILL")));
  }

  async #lookAt(
    name: string,
    address: string,
    lookAt: (url: string) => Promise<ProcessState | undefined>,
  ): Promise<ProcessStatus | undefined> {
    const child = this.#children.get(name);
    if (child === undefined) return undefined;
    const answer = child.state.type === "running" ? await lookAt(address) : undefined;
    // It may have ended while it was asked.
    const { state } = child;
    if (state.type !== "running") return { name, address, seen: state };
    const before = this.#sights.find((sight) => sight.name === name)?.seen.type ?? "starting";
    const isNew = before === "starting" || before === "ended";
    return { name, address, seen: answer ?? { type: isNew ? "starting" : "silent" } };
  }

  async #getToken(): Promise<void> {
    if (this.#plan.discoveryUrl !== "") return;
    const question = { method: "POST", path: newTokenPath(this.#plan) } as const;
    const { status, body } = await requestMember(serviceUrl(this.#plan), question, {
      tls: undefined,
      timeoutMs: TOKEN_TIMEOUT_MS,
    });
    if (status !== 200)
      throw new EnvironmentError("no_token", `the discovery service gave no token: ${body.trim()}`);
    this.#plan = { ...this.#plan, discoveryUrl: body.trim() };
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
      this.#keeper.watch([...this.#children.values()].flatMap(({ group }) => group ?? []));
    const child = new Child({ name, command, environment, changed, logFile: folder.logOf(name) });
    this.#children.set(name, child);
    child.start();
  }

  #cannotForm(how: string): EnvironmentError {
    return new EnvironmentError(
      "cannot_form",
      `the cluster cannot form ${how}; ${this.#options.isRemoved ? "without --rm its logs stay, which say more" : `the logs in ${this.#options.folder.path} say more`}`,
    );
  }
}

const isSettled = (type: ProcessState["type"] | undefined): boolean =>
  type !== undefined && type !== "starting";

async function stopInTime(child: Child): Promise<void> {
  const late = new AbortController();
  const end = child.end("SIGTERM").finally(() => late.abort());
  void pause(STOP_GRACE_MS, undefined, { signal: late.signal }).then(
    () => child.end("SIGKILL"),
    () => {},
  );
  await end;
}
