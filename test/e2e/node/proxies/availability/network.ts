/**
 * Real etcd members on machines with host names, and what an operator does to them. The name server, the discovery service,
 * the proxies and the clients run in the hub.
 */
import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { must } from "#lib/assert.ts";
import { type EtcdBinaries, findProgram } from "#test/support/lab/binaries.ts";
import { type Authority, makeAuthority } from "#test/support/lab/certificates.ts";
import { PATIENT, READY, startMember } from "#test/support/lab/etcd.ts";
import { eventually, observe, retryUntilAccepted } from "#test/support/lab/eventually.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS, Machine, openHub } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { Helper } from "#test/support/lab/rig/helper.ts";
import type { Clients } from "./clients-program.ts";

export const DOMAIN = "a.test";
const ADDRESSES = Array.from({ length: 16 }, (_, at) => `10.0.1.${at + 1}`);
const NAMES = [`DNS:*.${DOMAIN}`, ...[CLIENT_ADDRESS, ...ADDRESSES].map((address) => `IP:${address}`)];
/** etcd rejects a change of the members until they have been connected for five seconds. */
const TOO_SOON = /unhealthy cluster/;

export interface Setup {
  readonly etcd: EtcdBinaries;
  readonly etcdutl: string;
  readonly scheme: "http" | "https";
}

export class Host extends Machine {
  dataDir = "";
  clientUrl = "";
  peerUrl = "";
  program: Program | undefined;
}

export const formatList = (hosts: readonly Host[]): string =>
  `--initial-cluster=${hosts.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",")}`;

export class Network {
  /** The members of the right cluster. */
  members: readonly Host[] = [];
  /** The discovery URL, unless this etcd no longer has the v2 API. */
  token: string | undefined;
  readonly lab: Lab;
  readonly setup: Setup;
  readonly hub: Place;
  readonly clients: Helper<Clients>;
  readonly hasV2: boolean;
  readonly #authority: Authority;
  #nameServer: Program | undefined;
  #hosts = 0;

  private constructor(lab: Lab, setup: Setup, hub: Place, authority: Authority) {
    this.lab = lab;
    this.setup = setup;
    this.hub = hub;
    this.hasV2 = setup.etcd.version.startsWith("3.5.");
    this.#authority = authority;
    const program = join(import.meta.dirname, "clients-program.ts");
    this.clients = new Helper(lab, "clients", [program, ...this.listTlsFlags("", "", "")], { place: hub });
  }

  static async open(lab: Lab, setup: Setup): Promise<Network> {
    const authority = await makeAuthority(lab);
    // A member would take a common name for the user, and its JSON gateway would reject the request.
    for (const file of ["shared", "proxy-peer"]) await authority.issue(file, NAMES, "/O=test");
    return new Network(lab, setup, await openHub(lab), authority);
  }

  /** Returns the files of the authority, a certificate and its key, each after its prefix. */
  listTlsFlags(ca: string, cert: string, key: string, file = "shared"): readonly string[] {
    const path = join(this.lab.dir, file);
    if (this.setup.scheme === "http") return [];
    return [ca + this.#authority.ca, `${cert}${path}.pem`, `${key}${path}.key`];
  }

  listServerFlags(peerFile = "shared"): readonly string[] {
    return [
      ...this.listTlsFlags("--trusted-ca-file=", "--cert-file=", "--key-file="),
      ...this.listTlsFlags("--peer-trusted-ca-file=", "--peer-cert-file=", "--peer-key-file=", peerFile),
    ];
  }

  get etcdctlFlags(): readonly string[] {
    const tls = this.listTlsFlags("--cacert=", "--cert=", "--key=");
    return [...tls, "--user=root:root", ...PATIENT[3]];
  }

  /** Replaces the proxies' peer certificate. With 0 days, it expires within a second. */
  async issuePeerCertificate(days: number): Promise<void> {
    await this.#authority.issue("proxy-peer", NAMES, "/O=test", days);
  }

  /** Plugs in new machines. @param folders Their data folders, if those are on other disks. */
  async provision(count: number, folders: readonly string[] = []): Promise<Host[]> {
    const hosts = Array.from({ length: count }, (_, at) => {
      const address = must(ADDRESSES[this.#hosts++], () => "no address is left");
      const host = new Host(this.lab, `m${this.#hosts}`, address, this.hub);
      host.dataDir = join(folders[at] ?? this.lab.dir, host.name);
      host.clientUrl = `${this.setup.scheme}://${host.name}.${DOMAIN}:2379`;
      host.peerUrl = `${this.setup.scheme}://${host.name}.${DOMAIN}:2380`;
      return host;
    });
    await Promise.all(hosts.map((host) => host.plugIn()));
    return hosts;
  }

  /** Makes these hosts the right cluster, and lists them in the SRV records. */
  async publish(members: readonly Host[]): Promise<void> {
    this.members = members;
    const service = `_etcd-server${this.setup.scheme === "https" ? "-ssl" : ""}._tcp.${DOMAIN}`;
    const flags = [
      ...ADDRESSES.map((address, at) => `--host-record=m${at + 1}.${DOMAIN},${address}`),
      ...members.map(({ name }) => `--srv-host=${service},${name}.${DOMAIN},2380`),
    ];
    flags.push("--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--local=/#/");
    await this.#nameServer?.stop("SIGKILL");
    const dnsmasq = findProgram("dnsmasq");
    const command = dnsmasq.type === "found" ? dnsmasq.value : "dnsmasq";
    this.#nameServer = this.lab.start("dnsmasq", command, flags, { place: this.hub });
    await this.#nameServer.waitForOutput(/started/);
  }

  /** Founds the right cluster from a token if this etcd can, and else from the SRV records. */
  async found(founders: readonly Host[]): Promise<void> {
    await this.publish(founders);
    if (this.hasV2) {
      const service = await Quorate.start(this.lab, { place: this.hub, host: CLIENT_ADDRESS });
      this.token = await service.newToken(`size=${founders.length}`);
    }
    await this.start(founders, this.token ? `--discovery=${this.token}` : `--discovery-srv=${DOMAIN}`);
    await this.#enableUsers(founders);
  }

  /** Wipes these hosts, and starts another cluster there, which accepts the same certificates and users. */
  async foundStray(hosts: readonly Host[], clusterToken: string): Promise<void> {
    await this.wipe(hosts);
    await this.start(hosts, formatList(hosts), `--initial-cluster-token=${clusterToken}`);
    await this.#enableUsers(hosts);
  }

  async start(hosts: readonly Host[], ...bootstrap: readonly string[]): Promise<void> {
    const { etcd, scheme } = this.setup;
    const flags = [...bootstrap, ...this.listServerFlags(), "--bcrypt-cost=4"];
    const start = async (host: Host): Promise<void> => {
      const { name, dataDir, address } = host;
      const urls = {
        scheme,
        host: address,
        advertised: `${name}.${DOMAIN}`,
        clientPort: 2379,
        peerPort: 2380,
      };
      host.program = (
        await startMember(this.lab, etcd, { name, dataDir, ...urls, flags, place: host })
      ).program;
      await host.program.waitForOutput(READY);
    };
    await Promise.all(hosts.map(start));
  }

  async kill(hosts: readonly Host[]): Promise<void> {
    await Promise.all(hosts.map(async ({ program }) => program?.stop("SIGKILL")));
  }

  async wipe(hosts: readonly Host[]): Promise<void> {
    await this.kill(hosts);
    for (const { dataDir } of hosts) rmSync(dataDir, { recursive: true, force: true });
  }

  /** Adds a new machine to any cluster. */
  async addTo(cluster: readonly Host[], isLearner: boolean): Promise<Host> {
    const [added] = await this.provision(1);
    const host = must(added, () => "no host");
    const request = { peerURLs: [host.peerUrl], isLearner };
    await retryUntilAccepted(TOO_SOON, () => this.call(cluster[0], "cluster/member/add", request));
    // The new member fetches the list from any one peer, and exits if that peer has not applied the addition.
    if (cluster.length > 1) await this.waitUntilHealthy(cluster);
    await this.start([host], formatList([...cluster, host]), "--initial-cluster-state=existing");
    return host;
  }

  async add(): Promise<void> {
    await this.publish([...this.members, await this.addTo(this.members, false)]);
  }

  async remove(host: Host | undefined): Promise<void> {
    const others = this.members.filter((each) => each !== host);
    const request = { ID: (await this.getStatus(host)).header.member_id };
    await retryUntilAccepted(TOO_SOON, () => this.call(others[0], "cluster/member/remove", request));
    await host?.program?.waitForExit();
    await this.publish(others);
    await this.waitUntilHealthy(others);
  }

  /** Restores a snapshot on these hosts as a cluster with a new ID. `onLost` is called once the old members are gone. */
  async restore(hosts: readonly Host[], onLost: () => void): Promise<void> {
    const { etcd, etcdutl } = this.setup;
    const file = join(this.lab.dir, `${Date.now()}.db`);
    const save = [
      `--endpoints=${this.members[0]?.clientUrl}`,
      ...this.etcdctlFlags,
      "snapshot",
      "save",
      file,
    ];
    await this.lab.ok(etcd.etcdctl, save, { place: this.hub });
    await this.wipe(this.members);
    onLost();
    const own = findProgram("etcdutl", [dirname(etcd.etcd)]);
    for (const { name, dataDir, peerUrl } of hosts) {
      const cluster = [formatList(hosts), `--initial-cluster-token=${file}`];
      const member = [`--name=${name}`, `--data-dir=${dataDir}`, `--initial-advertise-peer-urls=${peerUrl}`];
      const args = ["snapshot", "restore", file, ...cluster, ...member];
      await this.lab.ok(own.type === "found" ? own.value : etcdutl, args, { place: this.hub });
    }
    await this.start(hosts);
    await this.publish(hosts);
  }

  async moveLeader(to: Host): Promise<void> {
    const statuses = await Promise.all(this.members.map((host) => this.getStatus(host)));
    const leader = this.members[statuses.findIndex((each) => each.leader === each.header.member_id)];
    const targetID = statuses[this.members.indexOf(to)]?.header.member_id;
    if (leader !== to) await this.call(leader, "maintenance/transfer-leadership", { targetID });
  }

  getStatus(host: Host | undefined) {
    type Status = { leader: string; header: { member_id: string; cluster_id: string } };
    return this.call<Status>(host, "maintenance/status");
  }

  async waitUntilHealthy(hosts = this.members): Promise<void> {
    for (const host of hosts)
      await eventually(`${host.name} is healthy`, async () => {
        return (
          observe(await this.#request<{ health: string }>(host, "/health")).health === "true" || undefined
        );
      });
  }

  /** Returns the keys that the clients have written to a cluster, each as often as it was written. */
  async listWritten(host: Host): Promise<readonly string[]> {
    const everything = { key: btoa("\0"), range_end: btoa("\0"), keys_only: true };
    const v3 = await this.call<{ kvs?: { key: string; version: string }[] }>(host, "kv/range", everything);
    type Root = { node: { nodes?: { nodes?: { value: string }[] }[] } };
    const v2 = this.hasV2
      ? await this.#request<Root>(host, "/v2/keys?recursive=true&quorum=true")
      : undefined;
    return [
      ...(v3.kvs ?? []).flatMap(({ key, version }) => Array<string>(Number(version)).fill(atob(key))),
      ...(v2?.node.nodes?.[0]?.nodes ?? []).map(({ value }) => value),
    ];
  }

  /** Calls the JSON gateway as root, without a proxy. */
  async call<T>(host: Host | undefined, path: string, body: object = {}): Promise<T> {
    const root = { name: "root", password: "root" };
    const { token } = await this.#request<{ token: string }>(host, "/v3/auth/authenticate", root);
    return this.#request(host, `/v3/${path}`, body, token);
  }

  async #enableUsers([host]: readonly Host[]): Promise<void> {
    await this.#request(host, "/v3/auth/user/add", { name: "root", password: "root" });
    await this.#request(host, "/v3/auth/user/grant", { user: "root", role: "root" });
    await this.#request(host, "/v3/auth/enable", {});
  }

  /** Uses the host's address, because the name server may be down. */
  async #request<T>(host: Host | undefined, path: string, body?: object, token?: string): Promise<T> {
    const url = `${this.setup.scheme}://${must(host, () => `no member for ${path}`).address}:2379${path}`;
    const response = await this.clients.call("request", url, body, token);
    if (response.status !== 200) throw new Error(`${url}: ${response.status} ${response.body}`);
    return JSON.parse(response.body) as T;
  }
}
