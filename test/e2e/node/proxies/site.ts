/**
 * Three real etcd members that an open token and a DNS token both list, and proxies of every kind in front of them. Each
 * machine has its own loopback address. The proxies keep their default intervals.
 */
import { randomInt } from "node:crypto";
import { join } from "node:path";
import { type EtcdBinaries, type Found, QUORATE } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { etcdctl, type Member, PROXY_READY, startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { Writer } from "./writer.ts";

const DOMAIN = "a.test";
const MACHINES_MAX = 20;

export type Kind = "token" | "srv" | "static" | "join-token" | "join-srv";
export const KINDS: readonly Kind[] = ["token", "srv", "static", "join-token", "join-srv"];

/** The scheme of the peer URLs, and the members' program. */
export type Row = readonly ["http" | "https", Found<EtcdBinaries>];

interface Machine {
  readonly name: string;
  readonly host: string;
  readonly peerUrl: string;
}

export type SiteMember = Machine & Member;

export class ProxyMachine {
  readonly name: string;
  readonly writer: Writer;
  readonly clusterFile: string;
  /** The arguments of `quorate`. */
  readonly args: readonly string[];
  readonly #lab: Lab;
  #program: Program | undefined;

  constructor(lab: Lab, name: string, writer: Writer, command: readonly string[], flags: readonly string[]) {
    const dataDir = join(lab.dir, name);
    this.#lab = lab;
    this.name = name;
    this.writer = writer;
    this.clusterFile = join(dataDir, "proxy/cluster");
    this.args = [...command, `--name=${name}`, `--data-dir=${dataDir}`, ...flags];
  }

  get program(): Program {
    if (this.#program === undefined) throw new Error(`${this.name} has not been started`);
    return this.#program;
  }

  /** Starts or restarts the proxy. */
  async start(quorate = QUORATE): Promise<void> {
    await this.#program?.stop();
    this.#program = this.#lab.start(this.name, quorate, this.args);
    await this.#program.waitForOutput(PROXY_READY);
  }

  async stop(): Promise<void> {
    await this.writer.stop();
    await this.program.stop();
  }

  async listEndpoints(): Promise<readonly string[]> {
    const { body } = await this.writer.request("/v2/config/local/proxy");
    return (JSON.parse(body) as { endpoints: string[] }).endpoints;
  }
}

export class Site {
  members: readonly SiteMember[] = [];
  readonly #lab: Lab;
  readonly #etcd: EtcdBinaries;
  readonly #scheme: "http" | "https";
  readonly #service: Quorate;
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  #peerTls: readonly string[] = [];
  #token = "";
  #machines = 0;

  private constructor(lab: Lab, etcd: EtcdBinaries, scheme: "http" | "https", service: Quorate) {
    this.#lab = lab;
    this.#etcd = etcd;
    this.#scheme = scheme;
    this.#service = service;
  }

  /** @param scheme The scheme of the peer URLs. With https, the members demand a certificate. */
  static async open(lab: Lab, etcd: EtcdBinaries, scheme: "http" | "https"): Promise<Site> {
    const service = await Quorate.start(lab, { flags: [`--dns-allow-domain=${DOMAIN}`] });
    const site = new Site(lab, etcd, scheme, service);
    if (scheme === "https") await site.#issueCertificate();
    const machines = [site.#provision(), site.#provision(), site.#provision()];
    const listed = machines.map(({ name, peerUrl }) => `member=${name}=${peerUrl}`).join("&");
    await service.newToken(`domain=${DOMAIN}&${listed}`);
    site.#token = await service.newToken();
    await site.#startAll(machines, [`--discovery=${site.#token}`]);
    return site;
  }

  get initialCluster(): string {
    return formatList(this.members);
  }

  /** Prepares a proxy's machine, and does not start it. */
  addProxy(kind: Kind, name: string = kind): ProxyMachine {
    const { host, peerUrl } = this.#provision();
    const url = `http://${host}:2379`;
    const nameServer = `--name-server=${this.#service.dns}`;
    const srv = [`--discovery-srv=${DOMAIN}`, "--proxy=on"];
    const token = `--discovery=${this.#token}`;
    const commands: Record<Kind, readonly string[]> = {
      token: ["node", token],
      srv: ["node", nameServer, ...srv],
      static: ["node", "--proxy=on", `--initial-cluster=${this.initialCluster}`],
      "join-token": ["join", token, "--discovery-fallback=proxy", "--", this.#etcd.etcd],
      "join-srv": ["join", nameServer, "--", this.#etcd.etcd, ...srv],
    };
    const flags = [
      ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=${url}`),
      ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=${peerUrl}`),
      ...this.#peerTls,
    ];
    return new ProxyMachine(this.#lab, name, new Writer(this.#lab, this.#etcd, url), commands[kind], flags);
  }

  /** Starts a cluster of one at a member's address, with an empty disk. The real cluster still lists that address. */
  async reinstall(member: SiteMember): Promise<SiteMember> {
    await member.program.stop("SIGKILL");
    this.members = this.members.filter((each) => each !== member);
    const stray = await this.#start(member, [`--initial-cluster=${formatList([member])}`], "stray");
    await waitUntilReady([stray]);
    return stray;
  }

  async stopMembers(): Promise<void> {
    await Promise.all(this.members.map(({ program }) => program.stop("SIGKILL")));
  }

  restartMembers(): Promise<void> {
    return this.#startAll(this.members, []);
  }

  /** Runs etcdctl at one member, without a proxy. */
  etcdctl(...args: readonly string[]): Promise<string> {
    return etcdctl(this.#lab, this.#etcd, [this.members[0]?.clientUrl ?? ""], "3", ...args);
  }

  /** Returns the keys that a proxy has acknowledged, but that the cluster does not have. */
  async listLostWrites(proxies: readonly ProxyMachine[]): Promise<readonly string[]> {
    const acknowledged = proxies.flatMap(({ writer }) => writer.acknowledged);
    const stored = new Set((await this.etcdctl("get", "--prefix", "--keys-only", "")).split("\n"));
    return acknowledged.filter((key) => !stored.has(key));
  }

  #provision(): Machine {
    const host = `${this.#network}.${++this.#machines}`;
    return { name: `m${this.#machines}`, host, peerUrl: `${this.#scheme}://${host}:2380` };
  }

  async #startAll(machines: readonly Machine[], flags: readonly string[]): Promise<void> {
    this.members = await Promise.all(machines.map((machine) => this.#start(machine, flags)));
    await waitUntilReady(this.members);
  }

  async #start(machine: Machine, bootstrap: readonly string[], folder = machine.name): Promise<SiteMember> {
    const { name, host, peerUrl } = machine;
    const flags = [
      ...bootstrap,
      ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=${peerUrl}`),
      ...this.#peerTls,
    ];
    const options = { name, host, clientPort: 2379, peerPort: 2380, dataDir: join(this.#lab.dir, folder) };
    return { ...(await startMember(this.#lab, this.#etcd, { ...options, flags })), ...machine };
  }

  async #issueCertificate(): Promise<void> {
    const authority = await makeAuthority(this.#lab);
    const addresses = Array.from({ length: MACHINES_MAX }, (_, at) => `IP:${this.#network}.${at + 1}`);
    const { cert, key } = await authority.issue("peer", ["IP:127.0.0.1", `DNS:*.${DOMAIN}`, ...addresses]);
    this.#peerTls = [
      `--peer-cert-file=${cert}`,
      `--peer-key-file=${key}`,
      `--peer-trusted-ca-file=${authority.ca}`,
      "--peer-client-cert-auth",
    ];
  }
}

function formatList(machines: readonly Machine[]): string {
  return machines.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
}

/**
 * Starts the clients that are not writing yet, and waits until all these proxies acknowledge writes. It prints how long
 * each took, which `--silent=false` shows.
 */
export async function awaitWrites(
  event: string,
  proxies: readonly Pick<ProxyMachine, "name" | "writer">[],
): Promise<void> {
  const times = await Promise.all(proxies.map(({ writer }) => writer.awaitWrites()));
  const lines = proxies.map(({ name }, at) => `  ${name} ${JSON.stringify(times[at])}`);
  console.info([`${event}, ms until the next write:`, ...lines].join("\n"));
}
