/** Four machines and a discovery service in a network namespace, where the service is also the resolver. */

import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import type { EtcdBinaries } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { type Member, type MemberOptions, PATIENT, startMember } from "#test/support/lab/etcd.ts";
import { retryUntilAccepted } from "#test/support/lab/eventually.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

export interface Machine {
  readonly name: string;
  readonly host: string;
}

export const FIRST: Machine = { name: "infra0", host: "10.0.1.10" };
export const FOUNDERS = [FIRST, { name: "infra1", host: "10.0.1.11" }, { name: "infra2", host: "10.0.1.12" }];
export const FOURTH: Machine = { name: "infra3", host: "10.0.1.13" };
const MACHINES = [...FOUNDERS, FOURTH];

const CLIENT_PORT = 2379;
export const PEER_PORT = 2380;

/** A cluster rejects a new member until its members have been connected for five seconds. */
const JUST_CONNECTED = /unhealthy cluster/;
/** etcdctl 3.1 prints this line whenever it is given a CA. */
const CA_WARNING = /^.* ignoring ServerName for user-provided CA .*\n/;

export class Site {
  readonly service: Quorate;
  readonly #lab: Lab;
  readonly #etcd: EtcdBinaries;
  readonly #place: Place;
  #tls: { readonly memberFlags: readonly string[]; readonly ca: string } | undefined;

  private constructor(lab: Lab, etcd: EtcdBinaries, place: Place, service: Quorate) {
    this.service = service;
    this.#lab = lab;
    this.#etcd = etcd;
    this.#place = place;
  }

  static async open(lab: Lab, etcd: EtcdBinaries): Promise<Site> {
    const addresses = MACHINES.map(({ host }) => host);
    const place = await openNamespace(lab, { addresses, nameserver: "127.0.0.1" });
    const service = await Quorate.start(lab, { place, port: 8087, dns: "127.0.0.1:53" });
    return new Site(lab, etcd, place, service);
  }

  get scheme(): "http" | "https" {
    return this.#tls === undefined ? "http" : "https";
  }

  /** Makes all members use TLS, with a certificate for their addresses and their names in `domain`. */
  async enableTls(domain: string): Promise<void> {
    const authority = await makeAuthority(this.#lab);
    const names = MACHINES.flatMap(({ name, host }) => [`DNS:${name}.${domain}`, `IP:${host}`]);
    const { cert, key } = await authority.issue("member", [`DNS:${domain}`, ...names]);
    const memberFlags = ["--cert-file", cert, "--key-file", key];
    memberFlags.push("--peer-cert-file", cert, "--peer-key-file", key);
    memberFlags.push("--peer-trusted-ca-file", authority.ca, "--peer-client-cert-auth");
    this.#tls = { memberFlags, ca: authority.ca };
  }

  /** Starts the program on a machine. Each machine keeps its data directory from one start to the next. */
  start(machine: Machine, options: Pick<MemberOptions, "flags" | "advertised">): Promise<Member> {
    return startMember(this.#lab, this.#etcd, {
      ...machine,
      ...options,
      flags: [...options.flags, ...(this.#tls?.memberFlags ?? [])],
      scheme: this.scheme,
      place: this.#place,
      clientPort: CLIENT_PORT,
      peerPort: PEER_PORT,
    });
  }

  /** Runs the matching etcdctl once, with the v3 API. */
  async etcdctl(endpoint: string, ...args: readonly string[]): Promise<string> {
    // Newer versions of etcdctl warn about this variable.
    const env = isVersionAtLeast(this.#etcd.version, "3.6") ? {} : { ETCDCTL_API: "3" };
    const trust = this.#tls === undefined ? [] : ["--cacert", this.#tls.ca];
    const flags = ["--endpoints", endpoint, ...trust, ...PATIENT[3]];
    const output = await this.#lab.ok(this.#etcd.etcdctl, [...flags, ...args], { place: this.#place, env });
    return output.replace(CA_WARNING, "");
  }

  getClientUrl({ host }: Machine): string {
    return `${this.scheme}://${host}:${CLIENT_PORT}`;
  }

  async put(machine: Machine, key: string, value: string): Promise<void> {
    await this.etcdctl(this.getClientUrl(machine), "put", key, value);
  }

  get(machine: Machine, key: string): Promise<string> {
    return this.etcdctl(this.getClientUrl(machine), "get", "--print-value-only", key);
  }

  async addMember(name: string, peerUrl: string): Promise<void> {
    const args = ["member", "add", name, "--peer-urls", peerUrl];
    await retryUntilAccepted(JUST_CONNECTED, () => this.etcdctl(this.getClientUrl(FIRST), ...args));
  }

  async listMemberNames(): Promise<string[]> {
    const list = await this.etcdctl(this.getClientUrl(FIRST), "member", "list", "-w", "json");
    const { members } = JSON.parse(list) as { members: { name: string }[] };
    return members.map(({ name }) => name).toSorted();
  }
}
