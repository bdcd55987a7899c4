/**
 * Runs a cluster for `startCluster` and `quorate up`. It starts in stages: the discovery service if there is one, the
 * founding members, and then the extra members, which become proxies.
 */

import { execFile } from "node:child_process";
import { hasCode, RefusedError } from "#lib/errors.ts";
import { requireProgram } from "#lib/files/find-program.ts";
import { plural } from "#lib/plural.ts";
import { getQuorum } from "#lib/quorum.ts";
import type { Child } from "./child.ts";
import type { ClusterFolder } from "./folder.ts";
import { dropSettings } from "./inherited-variables.ts";
import { type LocalClusterAccess, OPEN_ACCESS } from "./local-cluster-access.ts";
import { LAUNCHER, LocalSupervisor } from "./local-supervisor.ts";
import { openPlan, type PlanOptions } from "./open-plan.ts";
import {
  enablesV2,
  formatClientUrl,
  formatDnsAddress,
  formatServiceUrl,
  getExtraMembers,
  getFounders,
  hasService,
  type LocalMember,
  listAgentArguments,
  listMemberFlags,
  NETWORK,
  type Plan,
  SERVICE,
  usesOwnResolver,
} from "./plan.ts";
import { PortClaims } from "./ports.ts";
import { openPrivateNetwork } from "./private-network.ts";
import { canConnect, type Observe, probeProxy, probeService, probeToken } from "./probe.ts";
import { findLeader, type ProcessState, type ProcessStatus } from "./process-state.ts";
import { describeRole } from "./table.ts";

type ProcessAction = "kill" | "pause" | "resume" | "start";

export interface LocalClusterOptions extends PlanOptions {
  readonly folder: ClusterFolder;
  /** The names of the explicitly set options. */
  readonly given: ReadonlySet<string>;
  /** Additional flags for every member. */
  readonly flags: readonly string[];
  /** Required for a signed or restored cluster. It comes from the agent. */
  readonly access?: LocalClusterAccess | undefined;
  /** The limit for each wait. The default is `TIMEOUT_MS` of the supervisor. */
  readonly timeoutMs?: number | undefined;
}

/** A kept folder can be resumed at any time, and its discovery URL must still work then. This is the longest lifetime. */
const SERVICE_FLAGS = ["--token-ttl=3650d"];

const NEEDED_STATES = {
  kill: ["running", "paused"],
  pause: ["running"],
  resume: ["paused"],
  start: ["ended"],
};
const VERSION_TIMEOUT_MS = 10_000;
const STATES = { running: "is running", paused: "is paused", ended: "is not running" };

export class LocalCluster {
  readonly supervisor: LocalSupervisor;
  readonly #options: LocalClusterOptions;
  readonly #access: LocalClusterAccess;
  /** The start of a member's command line. */
  #program: readonly string[];
  /** The flags that every member gets in addition to those of the plan. */
  #flags: readonly string[];
  #plan: Plan;
  /** False if the folder's cluster has been started before. */
  readonly #isNew: boolean;

  private constructor(options: LocalClusterOptions, plan: Plan, ports: PortClaims) {
    this.#options = options;
    this.#access = options.access ?? OPEN_ACCESS;
    this.#flags = options.flags;
    this.#plan = plan;
    this.#isNew =
      plan.bootstrap === "static" ? options.folder.read() === undefined : plan.discoveryUrl === "";
    // An agent resolves the plain name `quorate` to its own installation and its own Node.
    const quorate = plan.bootstrap === "signed" ? "quorate" : LAUNCHER;
    this.#program =
      plan.etcd === ""
        ? [quorate, "node"]
        : [requireProgram(plan.etcd, "leave out the etcd option to run quorate's own members")];
    this.supervisor = new LocalSupervisor(options.folder, ports, options.timeoutMs);
  }

  /** Claims the ports and prepares the folder. Call `form` next, and `supervisor.stop` in any case. */
  static async open(options: LocalClusterOptions): Promise<LocalCluster> {
    const { folder, given } = options;
    const ports = new PortClaims();
    let cluster: LocalCluster | undefined;
    try {
      // Check the plan before the supervisor exists, so that a rejected folder is never removed.
      cluster = new LocalCluster(options, await openPlan(folder, ports, options, given), ports);
      folder.make();
      folder.write(cluster.plan);
      return cluster;
    } catch (error) {
      await cluster?.supervisor.stop();
      ports.release();
      throw error;
    }
  }

  get plan(): Plan {
    return this.#plan;
  }

  /** The addresses of a formed cluster, for `startCluster` and `up --json`. */
  describe() {
    const plan = this.#plan;
    return {
      endpoints: getFounders(plan).map(formatClientUrl),
      url: hasService(plan) ? plan.discoveryUrl : undefined,
      members: plan.members.map((member, at) => ({
        name: member.name,
        clientUrl: formatClientUrl(member),
        isProxy: at >= plan.size,
      })),
      dns: plan.domain === undefined ? undefined : { domain: plan.domain, server: formatDnsAddress(plan) },
    };
  }

  /**
   * Starts all processes, and resolves when they serve. An existing cluster needs only a quorum of its members.
   * @param note Receives a line for each step of discovery.
   * @throws EnvironmentError cannot_form, timeout; RefusedError not_running if the cluster is stopped meanwhile.
   */
  async form(note?: (line: string) => void): Promise<void> {
    const { folder, given } = this.#options;
    const isNew = this.#isNew;
    const etcdVersion = this.#plan.etcd === "" ? "" : await readVersion(this.#program);
    if (enablesV2(this.#plan, etcdVersion, this.#flags)) this.#flags = ["--enable-v2", ...this.#flags];
    if (!hasService(this.#plan)) return this.#startWithoutService();
    if (usesOwnResolver(this.#plan))
      this.#program = [
        ...(await openPrivateNetwork(this.#plan, folder.getDataDir(NETWORK), this.supervisor.reaper)),
        ...this.#program,
      ];
    await this.supervisor.startService(this.#plan, folder.getDataDir(SERVICE), SERVICE_FLAGS);
    await this.#getToken();
    const plan = this.#plan;
    const isSigned = plan.bootstrap === "signed";
    if (!isSigned) note?.(`discovery URL: ${plan.discoveryUrl}`);
    const domain = note && (plan.domain ?? (await probeToken(plan.discoveryUrl))?.domain);
    if (domain !== undefined) note?.(`DNS domain: ${domain}`);

    for (const member of getFounders(plan)) this.#startMember(member);
    const noteRegistrations =
      isNew && note !== undefined ? createRegistrationReporter(plan, note) : undefined;
    await this.#waitForFounders(async () => {
      await noteRegistrations?.();
      this.#checkEndedFounders();
      return false;
    });
    await noteRegistrations?.();
    if (isSigned && isNew) await this.#waitForReport();

    const extras = getExtraMembers(plan).map(async (member) => {
      try {
        await this.supervisor.waitUntilServing(this.#startMember(member), (observe) =>
          probeProxy(formatClientUrl(member), observe),
        );
        const why = plan.bootstrap === "dns" ? "is not in the SRV records" : "found the cluster full";
        if (isNew) note?.(`${member.name} ${why} and became a proxy`);
      } catch (error) {
        // etcd 3.6 has no proxy mode, so its extra members exit. That is only an error if the user asked for them.
        if (given.has("extra") || !hasCode(error, "cannot_form")) throw error;
      }
    });
    await Promise.all(extras);
  }

  /** Probes every process that has been started. */
  probe(): Promise<readonly ProcessStatus[]> {
    return Promise.all([...this.supervisor.children.values()].map((child) => this.#probeStatus(child)));
  }

  /**
   * Returns the leader's name, and waits for an election if necessary.
   * @throws RefusedError no_leader; EnvironmentError timeout.
   */
  findLeader(): Promise<string> {
    return this.supervisor.waitFor(
      "no leader was elected",
      this.#listFounders("running"),
      async (observe) => {
        const running = this.#listFounders("running");
        const statuses = await Promise.all(running.map((child) => this.#probeStatus(child)));
        for (const { name, state } of statuses) observe(`${name}: ${describeRole(state, statuses)}`);
        const leader = findLeader(statuses);
        if (leader !== undefined || running.length >= this.#quorum) return leader?.name;
        throw new RefusedError(
          "no_leader",
          `the cluster has no leader: ${running.length} of ${plural(this.#plan.size, "member")} running, ` +
            `quorum is ${this.#quorum}`,
          { advice: "start or resume a member" },
        );
      },
    );
  }

  /**
   * Kills, pauses, resumes or starts a process, and returns its name.
   * @throws RefusedError; EnvironmentError cannot_form, timeout.
   */
  async perform(action: ProcessAction, given: string): Promise<string> {
    const { supervisor } = this;
    const name = given === "leader" ? await this.findLeader() : given;
    supervisor.checkNotStopped();
    const child = supervisor.children.get(name);
    if (child === undefined) {
      const names = ["leader", ...supervisor.children.keys()].join(", ");
      throw new RefusedError("no_such_member", `unknown name ${JSON.stringify(name)}`, {
        advice: `expected one of ${names}`,
      });
    }
    const { type } = child.state;
    if (!NEEDED_STATES[action].includes(type))
      throw new RefusedError("wrong_state", `${name} ${STATES[type]}: nothing to ${action}`);
    if (action === "kill") await child.end("SIGKILL");
    else child[action]();
    if (action === "start" || action === "resume") await this.#waitUntilBack(child);
    return name;
  }

  /** Starts the members of a static or restored cluster, which have the member list in their flags or in their data. */
  async #startWithoutService(): Promise<void> {
    for (const member of this.#plan.members) this.#startMember(member);
    await this.#waitForFounders(() => {
      this.#checkEndedFounders();
      return false;
    });
  }

  /**
   * Waits for the cluster's first report. Until then, the token's page, its DNS records and new machines do not know
   * the cluster.
   */
  async #waitForReport(): Promise<void> {
    await this.supervisor.waitFor(
      "the cluster did not report to the service",
      this.#listFounders("running"),
      async (observe) => {
        const status = await probeToken(this.#plan.discoveryUrl, observe);
        if (status !== undefined)
          observe(`${status.members.length} of ${status.size} members have registered`);
        return status?.signed?.reported_at;
      },
    );
  }

  /**
   * Waits until a started or resumed process serves. Without a quorum no member can serve, so this then waits only for
   * the port to open, and the call that restores the quorum waits for all members.
   */
  async #waitUntilBack(child: Child): Promise<void> {
    const { supervisor } = this;
    const { address, probe } = this.#getProbeTarget(child);
    // Other calls can take the quorum away at any moment.
    const lacksQuorum = (): boolean => {
      if (child.state.type === "ended") throw supervisor.exitError(child);
      return child.name !== SERVICE && this.#listFounders("running").length < this.#quorum;
    };
    if (probe === this.#access.probeMember) await this.#waitForFounders(lacksQuorum);
    else if (!lacksQuorum())
      await supervisor.waitUntilServing(child, async (observe) => lacksQuorum() || probe(address, observe));
    await supervisor.waitFor(`${child.name} did not open its port at ${address}`, [child], async () => {
      const port = Number(new URL(address).port);
      return !lacksQuorum() || (await canConnect({ host: "127.0.0.1", port })) || undefined;
    });
  }

  /**
   * Waits until a quorum of founders is running and all of them serve.
   * @param isOver Runs before each poll. It ends the wait early by returning true, or by throwing.
   */
  async #waitForFounders(isOver: () => boolean | Promise<boolean>): Promise<void> {
    const serving = new Set<Child>();
    const failure = `the members did not start serving at ${this.describe().endpoints.join(",")}`;
    await this.supervisor.waitFor(failure, this.#listFounders("running"), async (observe) => {
      if (await isOver()) return true;
      const running = this.#listFounders("running");
      const reads = running.map(async (child) => {
        if (serving.has(child)) return;
        const { address } = this.#getProbeTarget(child);
        if (!child.isListening()) observe(`${child.name} is still starting`);
        else if (await this.#access.probeRead(address, observe)) serving.add(child);
      });
      await Promise.all(reads);
      if (running.length < this.#quorum)
        observe(`only ${running.length} of ${this.#plan.size} members are running`);
      return (running.length >= this.#quorum && running.every((child) => serving.has(child))) || undefined;
    });
  }

  /** @throws EnvironmentError cannot_form if a new cluster has lost a founder, or a resumed one its quorum. */
  #checkEndedFounders(): void {
    const ended = this.#listFounders("ended");
    const needed = this.#isNew ? this.#plan.size : this.#quorum;
    if (ended[0] !== undefined && this.#plan.size - ended.length < needed)
      throw this.supervisor.exitError(ended[0]);
  }

  get #quorum(): number {
    return getQuorum(this.#plan.size);
  }

  #listFounders(type: Child["state"]["type"]): readonly Child[] {
    return getFounders(this.#plan)
      .flatMap(({ name }) => this.supervisor.children.get(name) ?? [])
      .filter(({ state }) => state.type === type);
  }

  #getProbeTarget({ name }: Child): {
    readonly address: string;
    readonly probe: (url: string, observe?: Observe) => Promise<ProcessState | undefined>;
  } {
    const member = this.#plan.members.find((each) => each.name === name);
    if (member === undefined) return { address: formatServiceUrl(this.#plan), probe: probeService };
    const isProxy = getExtraMembers(this.#plan).includes(member);
    return { address: formatClientUrl(member), probe: isProxy ? probeProxy : this.#access.probeMember };
  }

  async #probeStatus(child: Child): Promise<ProcessStatus> {
    const { address, probe } = this.#getProbeTarget(child);
    let probed = child.isListening() ? ((await probe(address)) ?? { type: "silent" as const }) : undefined;
    if (probed?.type === "member" && probed.leader !== "0")
      probed = { ...probed, serves: (await this.#access.probeRead(address)) === true };
    // The process may have exited during the probe, or have been replaced.
    const { name, state } = child;
    if (state.type !== "running") return { name, address, state };
    return {
      name,
      address,
      state: probed !== undefined && child.isListening() ? probed : { type: "starting" },
    };
  }

  async #getToken(): Promise<void> {
    let plan = this.#plan;
    const discoveryUrl = await this.#access.openToken(plan);
    if (plan.discoveryUrl === "") plan = { ...plan, discoveryUrl };
    if (plan.bootstrap === "dns" && plan.domain === undefined) {
      const fetchDomain = async (observe: Observe): Promise<string | undefined> =>
        (await probeToken(plan.discoveryUrl, observe))?.domain;
      const domain = await this.supervisor.waitFor(
        "the service did not name the token's domain",
        [...this.supervisor.children.values()],
        fetchDomain,
      );
      plan = { ...plan, domain };
    }
    this.supervisor.checkNotStopped();
    if (plan !== this.#plan) this.#options.folder.write(plan);
    this.#plan = plan;
  }

  #startMember(member: LocalMember): Child {
    const { folder } = this.#options;
    const command = [
      ...this.#program,
      ...listMemberFlags(this.#plan, member, folder.getDataDir(member.name), this.#flags),
    ];
    if (member.agentPort === undefined) return this.supervisor.start(member.name, command);
    const agent = [LAUNCHER, ...listAgentArguments(member, folder.locate("join-url"))];
    return this.supervisor.start(member.name, [...agent, ...command], { isAgent: true });
  }
}

/** Returns what etcd prints for `--version`. A failure is ignored, because starting the members reports it better. */
function readVersion([etcd = ""]: readonly string[]): Promise<string> {
  const options = {
    env: dropSettings(process.env),
    timeout: VERSION_TIMEOUT_MS,
    killSignal: "SIGKILL",
  } as const;
  return new Promise((resolve) =>
    execFile(etcd, ["--version"], options, (_error, stdout) => resolve(stdout)),
  );
}

/** Returns a function that reports the members that the service has recorded since the previous call. */
function createRegistrationReporter(plan: Plan, note: (line: string) => void): () => Promise<void> {
  const verb = plan.bootstrap === "dns" ? "has an SRV record" : "registered";
  let noted = 0;
  return async () => {
    const status = noted < plan.size ? await probeToken(plan.discoveryUrl) : undefined;
    for (const { name } of status?.members.slice(noted, plan.size) ?? []) {
      noted += 1;
      note(`${name} ${verb} (${noted} of ${plan.size})`);
    }
  };
}
