/** A network with a machine for each member, one for the clients, and one for a discovery service that is also the resolver. */
import { dirname, join } from "node:path";
import type { TestContext } from "vitest";
import type { ReportSection } from "#cli/doctor/finding.ts";
import type { TokenStatus } from "#discovery-api/messages/token-status.ts";
import { isVersionAtLeast } from "#etcd-api/proto/etcd-version.ts";
import {
  type EtcdBinaries,
  type Found,
  findProgram,
  QUORATE,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import {
  type Member,
  type MemberOptions,
  PATIENT,
  startMember,
  waitUntilReady,
} from "#test/support/lab/etcd.ts";
import { eventually, observe, retryUntilAccepted, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { type Finished, type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { createBridge, Machine, probeMachines } from "#test/support/lab/machine.ts";
import { type ProgramName, selectPrograms } from "#test/support/lab/matrix.ts";
import { namespaces, openNamespace, UNSHARE } from "#test/support/lab/namespace.ts";
import { Quorate } from "#test/support/lab/quorate.ts";

/** No convention suggests this port, so a client record that has it comes from a look. */
export const CLIENT_PORT = 4001;
export const FOUNDERS = [1, 2, 3];
const SERVICE_HOST = "10.0.1.100";
const PROGRAMS = ["etcd 3.5", "etcd 3.4", "etcd 3.6", "etcd 3.7", "quorate node"] as const;
const NETWORK = requireBoth(namespaces, probeMachines(UNSHARE));
/** A cluster rejects a change of its members until they have been connected for five seconds. */
const JUST_CONNECTED = /unhealthy cluster/;

export interface Token {
  readonly token: string;
  readonly url: string;
  readonly domain: string;
}

interface SiteOptions {
  /** With `etcd`, two front ends share the registry. */
  readonly store?: "sqlite" | "etcd";
  /** Lines of every machine's `/etc/hosts`. */
  readonly hosts?: readonly string[];
  /** More settings of the service. */
  readonly env?: Readonly<Record<string, string>>;
}

export const toHost = (machine: number): string => `10.0.1.${machine}`;
export const toPeerUrl = (machine: number): string => `http://${toHost(machine)}:2380`;

/** Returns `NAME=PEER_URL` for each machine. */
export function listMembers(machines: readonly number[], prefix = "m"): string[] {
  return machines.map((machine) => `${prefix}${machine}=${toPeerUrl(machine)}`);
}

/** Returns the records of these machines, in the form of `Site.readRecords`. */
export function toRecords(machines: readonly number[], port = CLIENT_PORT): string[] {
  return machines.map((machine) => `${toHost(machine)}:${port}`);
}

export class Site {
  readonly lab: Lab;
  /** The clients' machine. */
  readonly place: Place;
  /** The front end whose name server the machines use. */
  readonly service: Quorate;
  /** With two front ends, the other one. It has started first, so it holds the lock for looking. */
  readonly firstFrontEnd: Quorate | undefined;
  readonly #etcd: EtcdBinaries;
  readonly #dig: string;
  readonly #machines = new Map<number, Promise<Machine>>();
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

  static async open(
    context: TestContext,
    found: Found<EtcdBinaries>,
    options: SiteOptions = {},
  ): Promise<Site> {
    const { store = "sqlite", hosts = [], env = {} } = options;
    const [lab, [programs]] = openLab(context, requireBoth(requireBoth(found, findProgram("dig")), NETWORK));
    const place = await openNamespace(lab, { nameserver: SERVICE_HOST, hosts });
    await createBridge(lab, place);
    const machine = new Machine(lab, "service", SERVICE_HOST, place);
    await machine.plugIn();
    const listen = { place: machine, host: SERVICE_HOST, port: 8087, dns: `${SERVICE_HOST}:53`, env };
    if (store === "sqlite")
      return new Site(lab, place, programs, await Quorate.start(lab, listen), undefined);

    await machine.configure("ip address add 10.0.1.101/16 dev eth0");
    const member = await startMember(lab, programs[0], { name: "store", flags: [], place: machine });
    await waitUntilReady([member]);
    const flags = ["--store=etcd", `--store-endpoints=${member.clientUrl}`];
    const first = await Quorate.start(lab, { ...listen, port: 8088, dns: "10.0.1.101:53", flags });
    return new Site(lab, place, programs, await Quorate.start(lab, { ...listen, flags }), first);
  }

  /** Plugs a machine in when it is first needed. */
  getMachine(number: number): Promise<Machine> {
    return this.#machines.getOrInsertComputed(number, async () => {
      const machine = new Machine(this.lab, `m${number}`, toHost(number), this.place);
      await machine.plugIn();
      return machine;
    });
  }

  /** Makes machines turn the service away, and nobody else. @param rule The end of an nftables rule, such as `drop`. */
  async blockService(machines: readonly number[], rule: string): Promise<void> {
    const chain = `chain input { type filter hook input priority 0; ip saddr ${SERVICE_HOST} ${rule}; }`;
    for (const number of machines)
      await (await this.getMachine(number)).configure(`nft 'table ip firewall { ${chain}; }'`);
  }

  async admitService(machines: readonly number[]): Promise<void> {
    for (const number of machines)
      await (await this.getMachine(number)).configure("nft delete table ip firewall");
  }

  async createToken(query = "size=3"): Promise<Token> {
    return this.describeToken(await this.service.newToken(query));
  }

  createDnsToken(machines: readonly number[]): Promise<Token> {
    return this.createToken(
      listMembers(machines)
        .map((member) => `member=${member}`)
        .join("&"),
    );
  }

  async describeToken(url: string): Promise<Token> {
    return { token: new URL(url).pathname.slice(1), url, domain: await this.service.fetchDomain(url) };
  }

  /** Starts the member of a machine, such as m1 on 10.0.1.1. It keeps its data from one start to the next. */
  async start(machine: number, options: Partial<MemberOptions> = {}): Promise<Member> {
    const member = await startMember(this.lab, this.#etcd, {
      name: `m${machine}`,
      host: toHost(machine),
      place: await this.getMachine(machine),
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

  /** Boots the founders from a token, and waits until the service has seen them all serve. */
  async found(given?: Token): Promise<Token> {
    const token = given ?? (await this.createToken());
    await this.startAll(FOUNDERS, () => ({ flags: this.getDiscoveryFlags(token) }));
    await this.waitUntilChecked(token);
    await this.waitForRecords(token, toRecords(FOUNDERS));
    return token;
  }

  /** Founds a cluster without a token, on empty disks. @param prefix The start of its members' names. */
  async foundStatic(
    machines: readonly number[],
    prefix: string,
    clientPort: number,
    ...flags: readonly string[]
  ): Promise<void> {
    await this.startAll(machines, (machine) => ({
      name: `${prefix}${machine}`,
      clientPort,
      dataDir: join(this.lab.dir, `static-${prefix}${machine}-${clientPort}`),
      flags: [`--initial-cluster=${listMembers(machines, prefix).join()}`, ...flags],
    }));
  }

  /** Saves a snapshot, stops the founders, and restores it on these machines, with another client port. */
  async restore(machines: readonly number[], clientPort: number): Promise<void> {
    const snapshot = join(this.lab.dir, "snapshot.db");
    await this.etcdctlAt(1, "snapshot", "save", snapshot);
    await this.kill(...FOUNDERS);
    const [utility, ...command] = this.#findRestoreCommand();
    const getDataDir = (machine: number): string => join(this.lab.dir, `restored-${machine}-${clientPort}`);
    for (const machine of machines)
      await this.lab.ok(utility, [
        ...command,
        "snapshot",
        "restore",
        snapshot,
        `--name=m${machine}`,
        `--data-dir=${getDataDir(machine)}`,
        `--initial-cluster=${listMembers(machines).join()}`,
        `--initial-advertise-peer-urls=${toPeerUrl(machine)}`,
      ]);
    await this.startAll(machines, (machine) => ({ clientPort, dataDir: getDataDir(machine) }));
  }

  /** Until 3.5, etcdctl restores snapshots. */
  #findRestoreCommand(): readonly [string, ...string[]] {
    const { etcd, etcdctl, version } = this.#etcd;
    if (etcd === QUORATE) return [QUORATE, "ctl"];
    return [isVersionAtLeast(version, "3.6") ? join(dirname(etcd), "etcdutl") : etcdctl];
  }

  /** Adds this many revisions. */
  async write(machine: number, count: number): Promise<void> {
    const url = `${this.#members.get(machine)?.clientUrl}/v3/kv/put?[1-${count}]`;
    await this.lab.ok("curl", ["-fsS", '-d{"key":"YQ==","value":"MQ=="}', url], { place: this.place });
  }

  /** Runs a command of quorate on the clients' machine. */
  quorate(...args: readonly string[]): Promise<Finished> {
    return this.lab.run(QUORATE, args, { place: this.place });
  }

  /** Returns the codes of doctor's errors for a token's URL and for its domain. */
  async listErrors({ url, domain }: Token, ...flags: readonly string[]): Promise<string[][]> {
    const list = async (target: string): Promise<string[]> => {
      const { output } = await this.quorate("doctor", "--json", "--timeout=30s", ...flags, target);
      const { sections } = JSON.parse(output) as { sections: ReportSection[] };
      const errors = sections
        .flatMap(({ findings }) => findings)
        .filter(({ severity }) => severity === "error");
      // A failed test prints this.
      console.log(output);
      return [...new Set(errors.map(({ code }) => code))];
    };
    return Promise.all([url, domain].map(list));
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

  waitForWarning(token: Token, pattern: RegExp): Promise<TokenStatus> {
    return this.waitForStatus(token, `the token warns ${pattern}`, ({ warnings }) =>
      warnings.some((it) => pattern.test(it)),
    );
  }

  waitForCondition(token: Token, line: string): Promise<TokenStatus> {
    return this.waitForStatus(token, line, (status) => listConditions(status).includes(line));
  }

  /** Waits until the cluster is healthy, and the service has found every client port serving. */
  waitUntilChecked(token: Token): Promise<TokenStatus> {
    return this.waitForStatus(
      token,
      "every client port is checked",
      ({ observed, warnings }) =>
        observed?.state === "healthy" && !/unchecked|not on their peer hosts/.test(warnings.join()),
    );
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

/** Returns the rows of a story that holds for every program. Without `TEST_MATRIX`, it runs with the first. */
export function selectAll(first: ProgramName): ReturnType<typeof selectPrograms> {
  return selectPrograms(...new Set([first, ...PROGRAMS]));
}
