/** Six machines and a discovery service with its defaults, in a network namespace where the service is also the resolver. */
import type { TestContext } from "vitest";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import { type EtcdBinaries, type Found, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import {
  type Member,
  type MemberOptions,
  PATIENT,
  startMember,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { eventually, observe, retryUntilAccepted, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

/** No convention suggests this port, so a client record that has it comes from a look. */
export const CLIENT_PORT = 4001;
export const FOUNDERS = [1, 2, 3];
const SERVICE_HOST = "10.0.1.100";
/** A cluster rejects a change of its members until they have been connected for five seconds. */
const JUST_CONNECTED = /unhealthy cluster/;

export interface Token {
  readonly token: string;
  readonly domain: string;
}

export const toHost = (machine: number): string => `10.0.1.${machine}`;
export const toPeerUrl = (machine: number): string => `http://${toHost(machine)}:2380`;

/** Returns the records of these machines, in the form of `Site.readRecords`. */
export function toRecords(machines: readonly number[], port = CLIENT_PORT): string[] {
  return machines.map((machine) => `${toHost(machine)}:${port}`);
}

export class Site {
  readonly lab: Lab;
  readonly place: Place;
  /** The front end whose name server the machines use. */
  readonly service: Quorate;
  /** With two front ends, the other one. It has started first, so it holds the lock for looking. */
  readonly firstFrontEnd: Quorate | undefined;
  readonly #etcd: EtcdBinaries;
  readonly #dig: string;
  /** The latest member on each machine. */
  readonly #members = new Map<number, Member>();

  private constructor(
    lab: Lab,
    place: Place,
    [etcd, dig]: readonly [EtcdBinaries, string],
    service: Quorate,
    firstFrontEnd: Quorate | undefined,
  ) {
    this.lab = lab;
    this.place = place;
    this.service = service;
    this.firstFrontEnd = firstFrontEnd;
    this.#etcd = etcd;
    this.#dig = dig;
  }

  /** @param store With `etcd`, two front ends share the registry. */
  static async open(
    context: TestContext,
    found: Found<EtcdBinaries>,
    store = "sqlite",
    env: Readonly<Record<string, string>> = {},
  ): Promise<Site> {
    const [lab, [programs]] = openLab(
      context,
      requireBoth(requireBoth(found, findProgram("dig")), namespaces),
    );
    const addresses = [SERVICE_HOST, ...[1, 2, 3, 4, 5, 6].map(toHost)];
    const place = await openNamespace(lab, { addresses, nameserver: "127.0.0.1" });
    const options = { place, host: SERVICE_HOST, port: 8087, dns: "127.0.0.1:53", env };
    if (store === "sqlite")
      return new Site(lab, place, programs, await Quorate.start(lab, options), undefined);

    const member = await startMember(lab, programs[0], { name: "store", flags: [], place });
    await waitUntilReady([member]);
    const flags = ["--store=etcd", `--store-endpoints=${member.clientUrl}`];
    const first = await Quorate.start(lab, { ...options, port: 8088, dns: "127.0.0.2:53", flags });
    return new Site(lab, place, programs, await Quorate.start(lab, { ...options, flags }), first);
  }

  async createToken(query = "size=3"): Promise<Token> {
    const url = await this.service.newToken(query);
    return { token: new URL(url).pathname.slice(1), domain: await this.service.fetchDomain(url) };
  }

  /** Starts the member of a machine, such as m1 on 10.0.1.1. It keeps its data from one start to the next. */
  async start(machine: number, options: Partial<MemberOptions> = {}): Promise<Member> {
    const member = await startMember(this.lab, this.#etcd, {
      name: `m${machine}`,
      host: toHost(machine),
      place: this.place,
      clientPort: CLIENT_PORT,
      peerPort: 2380,
      flags: [],
      ...options,
    });
    this.#members.set(machine, member);
    return member;
  }

  /** Starts several members, and waits until they serve. */
  async startAll(
    machines: readonly number[],
    getOptions: (machine: number) => Partial<MemberOptions>,
  ): Promise<Member[]> {
    const members = await Promise.all(machines.map((machine) => this.start(machine, getOptions(machine))));
    await waitUntilReady(members);
    return members;
  }

  /** Returns the flags with which this version of etcd boots from a token. */
  getDiscoveryFlags({ token }: Token): string[] {
    const { url } = this.service;
    return isVersionAtLeast(this.#etcd.version, "3.6")
      ? [`--discovery-token=${token}`, `--discovery-endpoints=${url}`]
      : [`--discovery=${url}/${token}`];
  }

  /** Boots the founders from a new token, and waits until the records have their port. */
  async found(): Promise<Token> {
    const token = await this.createToken();
    await this.startAll(FOUNDERS, () => ({ flags: this.getDiscoveryFlags(token) }));
    await this.waitForRecords(token, toRecords(FOUNDERS));
    return token;
  }

  async kill(...machines: readonly number[]): Promise<void> {
    await Promise.all(machines.map(async (machine) => this.#members.get(machine)?.program.stop("SIGKILL")));
  }

  etcdctl(...args: readonly string[]): Promise<string> {
    return this.lab.ok(this.#etcd.etcdctl, [...PATIENT[3], ...args], { place: this.place });
  }

  etcdctlAt(machine: number, ...args: readonly string[]): Promise<string> {
    return this.etcdctl(`--endpoints=${this.#members.get(machine)?.clientUrl}`, ...args);
  }

  /** A write that a member passes to a dead leader would be lost. */
  async waitUntilHealthy(...machines: readonly number[]): Promise<void> {
    for (const machine of machines)
      await eventually(`m${machine} is healthy`, () =>
        this.etcdctlAt(machine, "--command-timeout=2s", "endpoint", "health"),
      );
  }

  /** Runs `etcdctl member …` at a machine. */
  async changeMembers(at: number, ...args: readonly string[]): Promise<string> {
    await this.waitUntilHealthy(at);
    return retryUntilAccepted(JUST_CONNECTED, () => this.etcdctlAt(at, "member", ...args));
  }

  /** Adds a machine's member through another machine. @returns the flags with which it must start. */
  async add(machine: number, at: number, ...more: readonly string[]): Promise<string[]> {
    const output = await this.changeMembers(
      at,
      "add",
      `m${machine}`,
      `--peer-urls=${toPeerUrl(machine)}`,
      ...more,
    );
    const list = /^ETCD_INITIAL_CLUSTER="(.*)"/m.exec(output)?.[1];
    return ["--initial-cluster-state=existing", `--initial-cluster=${list}`];
  }

  async findMemberId(machine: number, at: number): Promise<string> {
    const lines = (await this.etcdctlAt(at, "member", "list")).split("\n");
    return lines.find((line) => line.includes(toPeerUrl(machine)))?.split(",")[0] ?? "";
  }

  async readStatus({ token }: Token): Promise<TokenStatus> {
    return JSON.parse(await this.service.curl("--fail-with-body", `/${token}?status`)) as TokenStatus;
  }

  waitForStatus(
    token: Token,
    what: string,
    isReached: (status: TokenStatus) => boolean,
  ): Promise<TokenStatus> {
    const poll = async (): Promise<TokenStatus | undefined> => {
      const status = await this.readStatus(token);
      return isReached(status) ? status : undefined;
    };
    return eventually(what, poll, SLOW_POLL_MS);
  }

  /** Returns the sorted lines of dig's short answer. */
  async dig(questions: readonly string[], service = this.service): Promise<string[]> {
    const server = `@${service.dns.replace(/:.*/, "")}`;
    const args = [server, "+short", "+tries=1", "+timeout=30", ...questions];
    const output = await this.lab.ok(this.#dig, args, { place: this.place });
    return output.split("\n").filter(Boolean).toSorted();
  }

  /** Returns the sorted `ADDRESS:PORT` to which a token's client records lead. */
  async readRecords({ domain }: Token, name = "_etcd-client", service = this.service): Promise<string[]> {
    const records = await this.dig([`${name}._tcp.${domain}`, "SRV"], service);
    const resolved = records.map(async (record) => {
      const [, , port, target = ""] = record.split(" ");
      return `${(await this.dig([target, "A"], service)).join()}:${port}`;
    });
    return (await Promise.all(resolved)).toSorted();
  }

  async waitForRecords(
    token: Token,
    expected: readonly string[],
    name = "_etcd-client",
    service = this.service,
  ): Promise<void> {
    await eventually(
      `${name} leads to ${expected.join(", ")}`,
      async () =>
        observe(await this.readRecords(token, name, service)).join() === expected.join() || undefined,
      SLOW_POLL_MS,
    );
  }
}

/** Returns a line such as `m1: member, answers` for each member that the service has seen. */
export function listConditions({ observed }: TokenStatus): string[] {
  return (observed?.members ?? [])
    .map(({ name, role, condition }) => `${name}: ${role}, ${condition}`)
    .toSorted();
}
