/** A discovery service, one signed token, and the machines that boot with it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { toMemberCommand } from "#test/e2e/agent/under-join.ts";
import {
  type EtcdBinaries,
  type Found,
  findProgram,
  QUORATE,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { type Certificate, makeAuthority } from "#test/support/lab/certificates.ts";
import { PATIENT } from "#test/support/lab/etcd.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import type { Finished, Lab, Place } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS, openHub, probeMachines } from "#test/support/lab/machine.ts";
import { UNSHARE } from "#test/support/lab/namespace.ts";
import { Quorate, withoutSecret } from "#test/support/lab/quorate.ts";
import { Host, type Variables } from "./host.ts";

export const fleetsNeed: Found<unknown> = requireBoth(probeMachines(UNSHARE), findProgram("dig"));
export const PASSWORD = "correct-horse";
/** The certificate covers this many machines. */
const SECURE_HOSTS_MAX = 20;
const STEPS_SHOWN = 4;

type Tls = Certificate & { readonly ca: string };

export interface FleetOptions {
  readonly etcdctl: string;
  /** With "derived", the machines get neither URLs nor certificates, and so use quorate's defaults. */
  readonly hasTls: boolean | "derived";
  /** Whether some machine is always busy with a backup, so that `settle` must allow the agents' job processes. */
  readonly allowsJobs?: boolean;
}

interface ImageSettings {
  /** The flags for `quorate join`. */
  readonly flags: readonly string[];
  readonly memberFlags?: readonly string[];
  readonly env: Variables;
}

export interface ListedMember {
  readonly id: number;
  readonly name?: string;
  readonly isLearner?: boolean;
}

export class Fleet {
  readonly hub: Place;
  /** The join URL. */
  readonly url: string;
  readonly domain: string;
  /** With derived TLS, these are an application's credentials. */
  readonly tls: Tls | undefined;
  /** etcdctl's variables. The operator has them, and so do all machines unless their TLS is derived. */
  readonly credentials: Variables;
  /** The commands of `type`, without the secret. */
  readonly typed: string[] = ["quorate new --signed"];
  /** Further flags and variables for the machines that boot from now on. */
  image: ImageSettings = { flags: [], env: {} };
  readonly #lab: Lab;
  readonly #service: Quorate;
  readonly #options: FleetOptions;
  #hosts = 0;

  private constructor(
    lab: Lab,
    hub: Place,
    service: Quorate,
    [url, domain]: readonly [string, string],
    options: FleetOptions,
    tls: Tls | undefined,
  ) {
    this.#lab = lab;
    this.#service = service;
    this.#options = options;
    this.hub = hub;
    this.url = url;
    this.domain = domain;
    this.tls = tls;
    const login =
      tls !== undefined && this.isDerived
        ? { ETCDCTL_CERT: tls.cert, ETCDCTL_KEY: tls.key }
        : { ETCDCTL_USER: `root:${PASSWORD}` };
    this.credentials = tls === undefined ? {} : { ETCDCTL_CACERT: tls.ca, ...login };
  }

  static async open(lab: Lab, options: FleetOptions): Promise<Fleet> {
    const hub = await openHub(lab);
    const where = { place: hub, host: CLIENT_ADDRESS, port: 8087, dns: `${CLIENT_ADDRESS}:53` };
    const service = await Quorate.start(lab, { ...where });
    const url = await service.newSignedToken();
    const domain = await service.fetchDomain(withoutSecret(url));
    let tls: Tls | undefined;
    if (options.hasTls === "derived") tls = await deriveCredentials(lab, hub, url);
    else if (options.hasTls) tls = await issue(lab, domain);
    return new Fleet(lab, hub, service, [url, domain], options, tls);
  }

  get isDerived(): boolean {
    return this.#options.hasTls === "derived";
  }

  /** Creates a machine with a new name, a new address and an empty disk. */
  async provision(kind: EtcdBinaries, replaceAfter: string): Promise<Host> {
    const joining = [`--join-url=${this.url}`, `--replace-after=${replaceAfter}`, ...this.image.flags];
    const command = ["join", ...joining, "--", ...toMemberCommand(kind)];
    const args = (each: Host): readonly string[] => [...command, ...this.#buildFlags(each)];
    const host = new Host(this.#lab, this.hub, ++this.#hosts, {
      args,
      env: { ...(!this.isDerived && this.credentials), ...this.image.env },
    });
    await host.plugIn();
    return host;
  }

  async boot(kind: EtcdBinaries, replaceAfter: string): Promise<Host> {
    const host = await this.provision(kind, replaceAfter);
    host.start();
    return host;
  }

  /** Boots three machines, and waits until they are a cluster. */
  async found(kind: EtcdBinaries, replaceAfter = "5m"): Promise<[Host, Host, Host]> {
    const boot = (): Promise<Host> => this.boot(kind, replaceAfter);
    const hosts = await Promise.all([boot(), boot(), boot()]);
    await this.settle(hosts);
    return hosts;
  }

  awaitAnnouncements(hosts: readonly Host[]): Promise<void> {
    return this.#service.awaitAnnouncements(
      this.url,
      hosts.map((host) => this.getUrl(host, 2380)),
    );
  }

  readPage(): Promise<string> {
    return this.#service.curl("-H", "Accept: text/html", withoutSecret(this.url));
  }

  move(host: Host): Promise<Host> {
    return host.moveTo(++this.#hosts);
  }

  getUrl({ address }: Host, port = 2379): string {
    return `${this.tls === undefined ? "http" : "https"}://${address}:${port}`;
  }

  getSrvName(service: "server" | "client"): string {
    return `_etcd-${service}${this.tls === undefined ? "" : "-ssl"}._tcp.${this.domain}`;
  }

  /**
   * Runs etcdctl against these machines.
   * @param hosts If empty, etcdctl finds the members in DNS.
   */
  etcdctl(hosts: readonly Host[], ...args: readonly string[]): Promise<string> {
    const endpoints =
      hosts.length === 0
        ? `--discovery-srv=${this.domain}`
        : `--endpoints=${hosts.map((host) => this.getUrl(host)).join(",")}`;
    const options = { place: this.hub, env: this.credentials };
    return this.#lab.ok(this.#options.etcdctl, [endpoints, ...PATIENT[3], ...args], options);
  }

  async enableAuth(host: Host): Promise<void> {
    for (const command of [`user add root:${PASSWORD}`, "user grant-role root root", "auth enable"])
      await this.etcdctl([host], ...command.split(" "));
  }

  /** Writes more entries than etcd keeps in its log (5,000), so that a new member needs a snapshot. */
  async overflowLog(host: Host): Promise<void> {
    await this.#curl(`${this.getUrl(host)}/v3/kv/put?[1-6500]`, "--parallel", "--data", '{"key":"eA=="}');
  }

  /** Runs `quorate` on the operator's machine, which has no peer certificate. */
  run(...args: readonly string[]): Promise<Finished> {
    return this.#lab.run(QUORATE, args, { place: this.hub, env: this.credentials });
  }

  /** Runs a command that asks the agents, which takes a peer certificate if the members have their own CA. */
  operate(command: string, ...flags: readonly string[]): Promise<Finished> {
    const { tls } = this;
    const files =
      tls === undefined
        ? []
        : [`--peer-cacert=${tls.ca}`, `--peer-cert=${tls.cert}`, `--peer-key=${tls.key}`];
    this.typed.push(["quorate", command, ...flags].join(" "));
    return this.run(command, `--join-url=${this.url}`, ...files, ...flags);
  }

  /** Runs `quorate`, which must succeed, and notes the command. */
  type(args: readonly string[]): Promise<string> {
    this.typed.push(["quorate", ...args].join(" ").replace(this.url, () => "$JOIN_URL"));
    return this.#lab.ok(QUORATE, args, { place: this.hub, env: this.credentials });
  }

  /** Returns one member's own member list, which needs neither a quorum nor a password. */
  async listMembers(host: Host): Promise<readonly ListedMember[]> {
    const url = `${this.getUrl(host, 2380)}/members`;
    if (!this.isDerived) return JSON.parse(await this.#curl(url)) as ListedMember[];
    // The peer port takes only a machine's certificate, and only from that machine's address.
    const ca = `${host.dataDir}/agent/tls/peer-ca.pem`;
    const identity = `${host.dataDir}/agent/tls/peer.pem`;
    const args = ["-fsS", "--http1.1", "--max-time", "20", "--cacert", ca, "--cert", identity, url];
    return JSON.parse(await this.#lab.ok("curl", args, { place: host })) as ListedMember[];
  }

  findLeader(hosts: readonly Host[]): Promise<Host> {
    return eventually("there is a leader", async () => {
      for (const host of hosts)
        if (/^etcd_server_is_leader 1/m.test(await this.#curl(`${this.getUrl(host)}/metrics`))) return host;
      return undefined;
    });
  }

  /** Waits until exactly these machines are healthy voting members, with no stray process, and the token and DNS agree. */
  async settle(hosts: readonly Host[]): Promise<void> {
    const names = hosts.map(({ name }) => name);
    const check = async (): Promise<true> => {
      for (const host of hosts) {
        const listed = (await this.listMembers(host)).map(({ name, isLearner }) =>
          isLearner ? "a learner" : `${name}`,
        );
        expectSame(`the members at ${host.name}`, listed, names);
      }
      const { members } = await this.#service.status(withoutSecret(this.url));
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

  #curl(url: string, ...flags: readonly string[]): Promise<string> {
    const { tls } = this;
    const files = tls === undefined ? [] : ["--cacert", tls.ca, "--cert", tls.cert, "--key", tls.key];
    return this.#service.curl("--http1.1", "--max-time", "20", ...files, ...flags, url);
  }

  #buildFlags(host: Host): readonly string[] {
    const { tls } = this;
    const common = [
      `--name=${host.name}`,
      `--data-dir=${host.dataDir}`,
      "--snapshot-count=1000",
      ...(this.image.memberFlags ?? []),
    ];
    if (this.isDerived) return common;
    return [
      ...common,
      ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=${this.getUrl(host)}`),
      ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=${this.getUrl(host, 2380)}`),
      "--bcrypt-cost=4",
      ...(tls === undefined ? [] : buildTlsFlags(tls)),
    ];
  }
}

function buildTlsFlags({ ca, cert, key }: Tls): readonly string[] {
  const files = ["--", "--peer-"].flatMap((prefix) => [
    `${prefix}cert-file=${cert}`,
    `${prefix}key-file=${key}`,
  ]);
  return [...files, `--peer-trusted-ca-file=${ca}`, "--peer-client-cert-auth"];
}

async function deriveCredentials(lab: Lab, hub: Place, joinUrl: string): Promise<Tls> {
  const dir = join(lab.dir, "application");
  await lab.ok(QUORATE, ["credentials", `--join-url=${joinUrl}`, `--dir=${dir}`, "--wait=0s"], {
    place: hub,
  });
  return { ca: join(dir, "ca.pem"), cert: join(dir, "cert.pem"), key: join(dir, "key.pem") };
}

async function issue(lab: Lab, domain: string): Promise<Tls> {
  const { ca, ...authority } = await makeAuthority(lab);
  const addresses = Array.from({ length: SECURE_HOSTS_MAX }, (_, at) => `IP:10.0.1.${at + 1}`);
  return {
    ca,
    ...(await authority.issue("fleet", [
      `DNS:${domain}`,
      `DNS:*.${domain}`,
      `IP:${CLIENT_ADDRESS}`,
      ...addresses,
    ])),
  };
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
