/** A discovery service, one join URL, the machines that run `quorate join` with it, and their operator. */
import { randomInt } from "node:crypto";
import { mkdtempSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Report, SignedState } from "#discovery-api/signed/messages.ts";
import {
  type EtcdBinaries,
  type Found,
  findProgram,
  QUORATE,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { PATIENT, PATIENT_VARIABLES, READY } from "#test/support/lab/etcd.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { type Finished, HERE, type Lab, type Place } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS, openHub, probeMachines } from "#test/support/lab/machine.ts";
import { UNSHARE } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate, withoutSecret } from "#test/support/lab/quorate.ts";
import { awaitBackup } from "./await-backup.ts";
import { addSettings, Host, type HostSettings, type Settings, toTlsFlags, type Variables } from "./host.ts";
import { type OwnAuthority, openOwnAuthority } from "./own-authority.ts";
import { hasVoters } from "./under-join.ts";

/** The programs and privileges for a fleet with `hasNamespaces`. */
export const fleetsNeed: Found<unknown> = requireBoth(probeMachines(UNSHARE), findProgram("dig"));
export const PASSWORD = "correct-horse";
/** The operator's own certificates cover this many machines. */
const SECURE_HOSTS_MAX = 20;
const STEPS_SHOWN = 4;
const REPORT_POLL_MS = 800;

export interface FleetOptions {
  /** The default is "derived": the machines get neither URLs nor certificates, and so use quorate's defaults. */
  readonly tls?: "derived" | "own-ca" | "none";
  /** Whether the machines and the operator have root's password. A test calls `enableAuth` when it is ready for that. */
  readonly hasPassword?: boolean;
  /**
   * Gives each machine a network namespace at 10.0.1.N, with the service as its name server. Otherwise the machines have
   * loopback addresses, which need no privileges.
   */
  readonly hasNamespaces?: boolean;
  /** Whether some machine is always busy with a backup, so that `settle` must allow the agents' job processes. */
  readonly allowsJobs?: boolean;
  /** Another version's bin/quorate, for the service, the machines and the operator. */
  readonly quorate?: string;
  /** A service that already runs, for machines on loopback. */
  readonly service?: Quorate;
  /** A join URL of that service. */
  readonly joinUrl?: string;
}

export interface ListedMember {
  readonly id: number;
  readonly name?: string;
  readonly isLearner?: boolean;
}

export type ClientVariables = Record<`ETCDCTL_${"ENDPOINTS" | "CACERT" | "CERT" | "KEY"}`, string>;

/** A new machine's name, or its settings. Without a name, machine N is infraN. */
type NewHost = string | Partial<HostSettings>;
type Endpoint = Pick<Host, "clientUrl" | "dataDir">;

export class Fleet {
  /** Where the service and the operator's commands run. */
  readonly hub: Place;
  readonly service: Quorate;
  readonly joinUrl: string;
  readonly domain: string;
  readonly tls: NonNullable<FleetOptions["tls"]>;
  /** An empty folder, and the variable with which a machine backs up to it. */
  readonly backups: string;
  readonly backupEnv: Variables;
  /** etcdctl's variables, which the operator and all machines have. Derived TLS needs none. */
  readonly credentials: Record<string, string> = {};
  /** The operator's commands so far. */
  readonly typed: string[] = ["quorate new --signed"];
  /** Further settings for the machines that are created from now on. */
  image: Settings = {};
  readonly #lab: Lab;
  readonly #kind: EtcdBinaries;
  readonly #quorate: string;
  readonly #options: FleetOptions;
  readonly #network: string;
  #authorities: Record<"client" | "peer", OwnAuthority> | undefined;
  #hosts = 0;

  private constructor(
    lab: Lab,
    kind: EtcdBinaries,
    options: FleetOptions,
    { hub, service, joinUrl, domain }: Pick<Fleet, "hub" | "service" | "joinUrl" | "domain">,
  ) {
    this.#lab = lab;
    this.#kind = kind;
    this.#quorate = options.quorate ?? QUORATE;
    this.#options = options;
    this.#network = options.hasNamespaces ? "10.0.1" : `127.${randomInt(1, 255)}.${randomInt(256)}`;
    this.hub = hub;
    this.service = service;
    this.joinUrl = joinUrl;
    this.domain = domain;
    this.tls = options.tls ?? "derived";
    this.backups = mkdtempSync(join(lab.dir, "backups-"));
    this.backupEnv = { QUORATE_BACKUP_TO: this.backups };
    if (options.hasPassword) this.credentials["ETCDCTL_USER"] = `root:${PASSWORD}`;
    if (options.hasPassword && this.tls === "none") this.credentials["ETCDCTL_INSECURE_TRANSPORT"] = "true";
  }

  /** @param kind The members' program, unless a machine's settings name another. */
  static async open(lab: Lab, kind: EtcdBinaries, size: number, options: FleetOptions = {}): Promise<Fleet> {
    const hub = options.hasNamespaces ? await openHubInLab(lab) : HERE;
    const inHub = { place: hub, host: CLIENT_ADDRESS, port: 8087, dns: `${CLIENT_ADDRESS}:53` };
    const serviceOptions = { binary: options.quorate ?? QUORATE, ...(options.hasNamespaces && inHub) };
    const service = options.service ?? (await Quorate.start(lab, serviceOptions));
    const joinUrl = options.joinUrl ?? (await service.newSignedToken(size));
    const domain = await service.fetchDomain(joinUrl);
    const fleet = new Fleet(lab, kind, options, { hub, service, joinUrl, domain });
    if (options.tls === "own-ca") await fleet.#openAuthorities();
    return fleet;
  }

  /** Creates a machine with a new address and an empty disk, and does not start it. */
  provision(wanted: NewHost = {}): Promise<Host> {
    const tlsFlags = Object.values(this.#authorities ?? {}).flatMap(({ etcdFlags }) => etcdFlags);
    const explicit: Settings = {
      scheme: this.tls === "none" ? "http" : "https",
      etcdFlags: ["--bcrypt-cost=4", ...tlsFlags],
    };
    const common: HostSettings = {
      name: `infra${this.#hosts + 1}`,
      kind: this.#kind,
      quorate: this.#quorate,
      env: { QUORATE_JOIN_URL: this.joinUrl, ...this.credentials },
      ...(this.tls !== "derived" && explicit),
    };
    const own: Partial<HostSettings> = typeof wanted === "string" ? { name: wanted } : wanted;
    return this.#addHost(addSettings(addSettings(common, this.image), own));
  }

  async boot(wanted?: NewHost): Promise<Host> {
    const host = await this.provision(wanted);
    host.start();
    return host;
  }

  /** Boots the founders, and waits until they serve and have reported. */
  async found<const Founders extends readonly NewHost[]>(
    ...founders: Founders
  ): Promise<{ -readonly [At in keyof Founders]: Host }> {
    const hosts = await Promise.all(founders.map((founder) => this.boot(founder)));
    await Promise.all(hosts.map(({ program }) => program.waitForOutput(READY)));
    await this.awaitReport(hosts);
    return hosts as { -readonly [At in keyof Founders]: Host };
  }

  /** Stops a machine, and boots its disk at another address. */
  async move(host: Host): Promise<Host> {
    await host.crash();
    if (this.#options.hasNamespaces) await host.unplug();
    const moved = await this.#addHost(host.settings);
    moved.start();
    return moved;
  }

  /** Restarts a member with backups, so that the cluster's first backup has all the writes so far. */
  async beginBackups(host: Host): Promise<void> {
    await host.restart({ env: this.backupEnv });
    await awaitBackup(this.backups, 1);
  }

  /** Overwrites the members' certificates from the operator's CAs. With 0 days, they expire at once. */
  async reissueCertificates(days: number): Promise<void> {
    for (const { reissue } of Object.values(this.#authorities ?? {})) await reissue(days);
  }

  /**
   * Runs `quorate` with the join URL, and with all the credentials that this cluster needs.
   * @param command One or more words, such as "backup now".
   */
  operate(command: string, ...flags: readonly string[]): Promise<Finished> {
    this.typed.push(["quorate", command, ...flags].join(" "));
    return this.operateWith(this.operatorEnv, command, ...flags);
  }

  /** Runs `quorate` with only the join URL and these variables, which may replace it. */
  operateWith(variables: Variables, command: string, ...flags: readonly string[]): Promise<Finished> {
    const env = { QUORATE_JOIN_URL: this.joinUrl, ...variables };
    return this.#lab.run(this.#quorate, [...command.split(" "), ...flags], { place: this.hub, env });
  }

  /** Like `operate`, but the command must succeed. Returns its output. */
  async succeed(command: string, ...flags: readonly string[]): Promise<string> {
    const { code, output } = await this.operate(command, ...flags);
    if (code !== 0) throw new Error(`quorate ${command} ${flags.join(" ")} ended with ${code}\n${output}`);
    return output.trimEnd();
  }

  /** Like `operate`, but returns while the command runs. */
  startCommand(...args: readonly string[]): Program {
    return this.#lab.start(args.join(" "), this.#quorate, args, { place: this.hub, env: this.operatorEnv });
  }

  get operatorEnv(): Variables {
    const peer = this.#authorities?.peer.caller;
    return {
      QUORATE_JOIN_URL: this.joinUrl,
      ...PATIENT_VARIABLES,
      ...this.credentials,
      ...(peer && { QUORATE_PEER_CACERT: peer.ca, QUORATE_PEER_CERT: peer.cert, QUORATE_PEER_KEY: peer.key }),
    };
  }

  /** Runs `quorate credentials`, and returns the variables for an application. */
  async issueCredentials(...flags: readonly string[]): Promise<ClientVariables> {
    const { output } = await this.operateWith({}, "credentials --format=json --wait=1m", ...flags);
    const json = /^\{.*^\}/ms.exec(output)?.[0];
    if (json === undefined) throw new Error(`quorate credentials printed no variables\n${output}`);
    return JSON.parse(json) as ClientVariables;
  }

  /**
   * Runs etcdctl against these machines. With derived TLS, it uses the first one's certificate for root.
   * @param at If empty, etcdctl finds the members in DNS.
   */
  etcdctl(at: Endpoint | readonly Endpoint[], ...args: readonly string[]): Promise<string> {
    const hosts = [at].flat();
    const [first] = hosts;
    const urls = hosts.map(({ clientUrl }) => clientUrl).join();
    const endpoints = first === undefined ? `--discovery-srv=${this.domain}` : `--endpoints=${urls}`;
    const tls = first !== undefined && this.tls === "derived" ? toTlsFlags(first, "root") : [];
    const options = { place: this.hub, env: this.credentials };
    return this.#lab.ok(this.#kind.etcdctl, [endpoints, ...tls, ...PATIENT[3], ...args], options);
  }

  async get(host: Host, key: string): Promise<string | undefined> {
    return /^"Value" : "(.*)"$/m.exec(await this.etcdctl(host, "get", key, "-w", "fields"))?.[1];
  }

  /** Puts a key, and returns the revision of the write. */
  async put(host: Host, ...args: readonly string[]): Promise<number> {
    const fields = await this.etcdctl(host, "put", ...args, "-w", "fields");
    return Number(/^"Revision" : (\d+)$/m.exec(fields)?.[1]);
  }

  async addRootUser(host: Host): Promise<void> {
    const user = this.tls === "derived" ? "root --no-password" : `root:${PASSWORD}`;
    for (const command of [`user add ${user}`, "role add root", "user grant-role root root"])
      await this.etcdctl(host, ...command.split(" "));
  }

  async enableAuth(host: Host): Promise<void> {
    await this.addRootUser(host);
    await this.etcdctl(host, "auth", "enable");
  }

  /**
   * Writes more entries than etcd keeps in its log (5,000), so that a new member needs a snapshot. The members must have
   * `--snapshot-count=1000`.
   */
  async overflowLog(host: Host): Promise<void> {
    await this.#curl(host, "client", "/v3/kv/put?[1-6500]", "--parallel", "--data", '{"key":"eA=="}');
  }

  /** Returns one member's own member list, which needs neither a quorum nor a password. */
  async listMembers(host: Host): Promise<readonly ListedMember[]> {
    return JSON.parse(await this.#curl(host, "peer", "/members")) as ListedMember[];
  }

  readMetrics(host: Host): Promise<string> {
    return this.#curl(host, "client", "/metrics");
  }

  findLeader(hosts: readonly Host[]): Promise<Host> {
    return eventually("there is a leader", async () => {
      for (const host of hosts)
        if (/^etcd_server_is_leader 1/m.test(await this.readMetrics(host))) return host;
      return undefined;
    });
  }

  readPage(): Promise<string> {
    return this.service.curl("-H", "Accept: text/html", withoutSecret(this.joinUrl));
  }

  /** Waits until the token's report lists exactly these machines, started and voting. */
  awaitReport(hosts: readonly Pick<Host, "name">[], joinUrl = this.joinUrl): Promise<Report> {
    const names = hosts.map(({ name }) => name);
    const read = async (): Promise<Report | undefined> => {
      const state = JSON.parse(await this.service.curl(`${withoutSecret(joinUrl)}?signed`)) as SignedState;
      const report = state.report && (JSON.parse(state.report.message) as Report);
      return report && hasVoters(report, names) ? report : undefined;
    };
    return eventually(`the token lists ${names.join(", ")}`, read, REPORT_POLL_MS);
  }

  awaitAnnouncements(hosts: readonly Host[]): Promise<void> {
    const peerUrls = hosts.map(({ peerUrl }) => peerUrl);
    return this.service.awaitAnnouncements(this.joinUrl, peerUrls);
  }

  getSrvName(service: "server" | "client"): string {
    return `_etcd-${service}${this.tls === "none" ? "" : "-ssl"}._tcp.${this.domain}`;
  }

  /**
   * Waits until exactly these machines are healthy voting members, with no stray process, and the token and DNS agree.
   * This needs `hasNamespaces`.
   */
  async settle(hosts: readonly Host[]): Promise<void> {
    const names = hosts.map(({ name }) => name);
    const check = async (): Promise<true> => {
      for (const host of hosts) {
        const listed = (await this.listMembers(host)).map(({ name, isLearner }) =>
          isLearner ? "a learner" : `${name}`,
        );
        expectSame(`the members at ${host.name}`, listed, names);
      }
      const { members } = await this.service.status(this.joinUrl);
      expectSame(
        "the token's members",
        members.map(({ name }) => name),
        names,
      );
      for (const host of hosts) {
        // One job runs for as long as a chain of pieces lasts.
        const processes = host.listProcesses();
        const recorder = processes.find((pid) => isJob(pid, "recordChain"));
        const lasting = processes.filter(
          (pid) => pid !== recorder && !(this.#options.allowsJobs && isJob(pid)),
        );
        const roles = lasting.map((pid) => (pid === host.program.pid ? "agent" : "child"));
        expectSame(`the processes of ${host.name}`, roles, ["agent", "child"]);
      }
      for (const records of [this.getSrvName("server"), this.getSrvName("client")])
        expectSame(
          records,
          await this.resolveAddresses(records),
          hosts.map(({ address }) => address),
        );
      await this.etcdctl(hosts, "endpoint", "health");
      return true;
    };
    await eventually(`the cluster consists of ${names.join(", ")}`, check, SLOW_POLL_MS).catch(
      (cause: unknown) => {
        throw new Error(`the cluster did not settle\n${hosts.flatMap(readLastSteps).join("\n")}`, { cause });
      },
    );
  }

  async resolveAddresses(records: string): Promise<readonly string[]> {
    const dig = async (...args: string[]): Promise<string[]> =>
      (await this.#lab.ok("dig", ["+short", ...args], { place: this.hub })).split("\n");
    return dig(...(await dig("SRV", records)).flatMap((record) => record.split(" ").slice(3)));
  }

  async #addHost(settings: HostSettings): Promise<Host> {
    const hub = this.#options.hasNamespaces ? this.hub : undefined;
    const host = new Host(this.#lab, hub, `${this.#network}.${++this.#hosts}`, settings);
    if (hub !== undefined) await host.plugIn();
    return host;
  }

  async #openAuthorities(): Promise<void> {
    const names = [
      `DNS:${this.domain}`,
      `DNS:*.${this.domain}`,
      `IP:${this.#options.hasNamespaces ? CLIENT_ADDRESS : "127.0.0.1"}`,
      ...Array.from({ length: SECURE_HOSTS_MAX }, (_, at) => `IP:${this.#network}.${at + 1}`),
    ];
    const client = await openOwnAuthority(this.#lab, "client", names);
    this.#authorities = { client, peer: await openOwnAuthority(this.#lab, "peer", names) };
    const { ca, cert, key } = client.caller;
    Object.assign(this.credentials, { ETCDCTL_CACERT: ca, ETCDCTL_CERT: cert, ETCDCTL_KEY: key });
  }

  #curl(host: Host, side: "client" | "peer", path: string, ...flags: readonly string[]): Promise<string> {
    const url = (side === "peer" ? host.peerUrl : host.clientUrl) + path;
    const args = ["-sS", "--http1.1", "--noproxy", "*", "--max-time", "20", ...flags, url];
    if (this.tls !== "derived") {
      const own = this.#authorities?.[side].caller;
      const files = own === undefined ? [] : ["--cacert", own.ca, "--cert", own.cert, "--key", own.key];
      return this.#lab.ok("curl", [...files, ...args], { place: this.hub });
    }
    const folder = join(host.dataDir, "agent/tls");
    const identity = side === "peer" ? "peer" : "root";
    const files = ["--cacert", `${folder}/${side}-ca.pem`, "--cert", `${folder}/${identity}.pem`];
    // The peer port takes a machine's certificate only from that machine's address.
    return this.#lab.ok("curl", [...files, ...args], { place: this.#options.hasNamespaces ? host : HERE });
  }
}

/** Entering a mount namespace changes the working directory to the root, so this hub goes back to the lab's folder. */
async function openHubInLab(lab: Lab): Promise<Place> {
  const hub = await openHub(lab);
  return { wrap: (command, args) => hub.wrap("env", ["-C", lab.dir, command, ...args]) };
}

function isJob(pid: number, name = ""): boolean {
  const command = readFileSync(`/proc/${pid}/cmdline`, "utf8");
  return command.includes("job-process") && command.includes(name);
}

/** quorate's own last lines on a machine, which etcd's log would otherwise bury. */
function readLastSteps({ name, program }: Host): readonly string[] {
  const steps = program.output.split("\n").filter((line) => /"caller":"agent|^quorate: /.test(line));
  return steps.slice(-STEPS_SHOWN).map((line) => `${name}: ${line}`);
}

function expectSame(what: string, found: readonly string[], expected: readonly string[]): void {
  if (!isDeepStrictEqual(found.toSorted(), expected.toSorted()))
    throw new Error(`${what} are ${found.join(", ")}`);
}
