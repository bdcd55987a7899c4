/**
 * A network namespace whose programs begin in the past, and then restart in the present. libfaketime moves the clock of
 * quorate and curl. It has no effect on Go programs, so etcd, etcdctl and pebble always see the real time.
 */
import { join } from "node:path";
import Database from "better-sqlite3";
import type { TestContext } from "vitest";
import { type EtcdBinaries, etcd35, findProgram, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { type Member, type MemberOptions, PATIENT, startMember } from "#test/support/lab/etcd.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { type Finished, type Lab, openLab, type Place } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import type { Program } from "#test/support/lab/program.ts";

export const SERVICE_URL = "http://127.0.0.1:8087";
export const PUBLIC_HOST = "discovery.example.com";
const DAY_MS = 86_400_000;
const HOUR_MS = 3_600_000;

type MachineOptions = Partial<MemberOptions> & { readonly name: string };

export class Site implements Place {
  readonly lab: Lab;
  readonly etcd: EtcdBinaries;
  readonly node: EtcdBinaries;
  /** Variables for every program. */
  readonly env: Record<string, string> = { NO_PROXY: "*", no_proxy: "*" };
  readonly #namespace: Place;
  readonly #library: string;
  readonly #beginning: number;
  #behindMs: number;
  #service: { readonly program: Program; readonly flags: readonly string[] } | undefined;
  readonly #machines = new Map<string, { kind: EtcdBinaries; options: MachineOptions; member: Member }>();

  private constructor(lab: Lab, etcd: EtcdBinaries, namespace: Place, library: string, days: number) {
    this.lab = lab;
    this.etcd = etcd;
    this.node = { ...etcd, version: "quorate", etcd: QUORATE, command: ["node"] };
    this.#namespace = namespace;
    this.#library = library;
    // The extra time ends any lifetime of exactly that many days. It also avoids the hour before midnight, so that all
    // things of the past are created on one date.
    this.#behindMs = days * DAY_MS + (new Date().getUTCHours() === 0 ? 2 : 1) * HOUR_MS;
    this.#beginning = Date.now() - this.#behindMs;
  }

  /** Opens a site whose clock is `days` behind, and whose resolver is the service. */
  static async open(context: TestContext, days: number): Promise<Site> {
    const programs = requireBoth(requireBoth(etcd35, findProgram("faketime")), findProgram("dig"));
    const [lab, [[[etcd, faketime]]]] = openLab(context, requireBoth(programs, namespaces));
    const library = await lab.ok(faketime, ["-m", "now", "printenv", "LD_PRELOAD"]);
    const hosts = [`127.0.0.1 ${PUBLIC_HOST}`];
    const place = await openNamespace(lab, { nameserver: "127.0.0.1", hosts });
    // libfaketime shares a lock with child processes if it can, and a child that is killed may never release it.
    await lab.ok("mount", ["-t", "tmpfs", "-o", "ro", "none", "/dev/shm"], { place });
    return new Site(lab, etcd, place, library, days);
  }

  wrap(command: string, args: readonly string[]): [command: string, args: readonly string[]] {
    const clock = this.#behindMs !== 0 && {
      LD_PRELOAD: this.#library,
      FAKETIME: `-${this.#behindMs / 1000}`,
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
    };
    const variables = Object.entries({ ...this.env, ...clock }).map(([name, value]) => `${name}=${value}`);
    // Entering the namespace resets the working directory.
    return this.#namespace.wrap("env", [`--chdir=${this.lab.dir}`, ...variables, command, ...args]);
  }

  /** The date in UTC, such as `2026-01-31`, this many days after the site was opened. */
  formatDay(days: number): string {
    return new Date(this.#beginning + days * DAY_MS).toISOString().slice(0, 10);
  }

  /** Runs `quorate` with the clock of this many days after the site was opened. */
  runOnDay(days: number, ...args: readonly string[]): Promise<Finished> {
    const behindMs = this.#behindMs;
    this.#behindMs = 1000 * Math.round((Date.now() - this.#beginning - days * DAY_MS) / 1000);
    const finished = this.run(QUORATE, ...args);
    this.#behindMs = behindMs;
    return finished;
  }

  run(command: string, ...args: readonly string[]): Promise<Finished> {
    return this.lab.run(command, args, { place: this });
  }

  ok(command: string, ...args: readonly string[]): Promise<string> {
    return this.lab.ok(command, args, { place: this });
  }

  curl(...args: readonly string[]): Promise<string> {
    return this.ok("curl", "-sS", "--max-time", "30", ...args);
  }

  readHttpStatus(url: string): Promise<string> {
    return this.curl("-o/dev/null", "-w%{http_code}", url);
  }

  etcdctl(...args: readonly string[]): Promise<string> {
    return this.ok(this.etcd.etcdctl, ...PATIENT[3], ...args);
  }

  /** Returns the port and host of each peer in a token's domain. */
  async resolvePeers(domain: string, service = "etcd-server"): Promise<readonly string[]> {
    const text = await this.ok("dig", "+short", "SRV", `_${service}._tcp.${domain}`);
    return text.split("\n").filter(Boolean).toSorted();
  }

  get service(): Program {
    if (this.#service === undefined) throw new Error("the service has not been started");
    return this.#service.program;
  }

  async startService(...flags: readonly string[]): Promise<void> {
    const args = ["serve", "--data-dir=service", "--listen-dns=127.0.0.1:53", ...flags];
    this.#service = { program: this.lab.start("service", QUORATE, args, { place: this }), flags };
    await this.service.waitForOutput(/ready to serve discovery requests/);
  }

  /** Starts a member or a proxy that `restartMachines` will start again with the same command. */
  async startMachine(kind: EtcdBinaries, options: MachineOptions): Promise<Member> {
    const member = await startMember(this.lab, kind, { flags: [], ...options, place: this });
    const { clientPort, peerPort, agentPort } = member;
    this.#machines.set(options.name, {
      kind,
      options: { ...options, clientPort, peerPort, agentPort },
      member,
    });
    return member;
  }

  /** The latest start of a machine. */
  getMachine(name: string): Member {
    const machine = this.#machines.get(name);
    if (machine === undefined) throw new Error(`${name} has not been started`);
    return machine.member;
  }

  /** Waits until each member or proxy answers a linearizable read over the v2 API, which every proxy forwards. */
  async awaitServing(names: readonly string[], ...curlFlags: readonly string[]): Promise<void> {
    for (const { name, clientUrl, program } of names.map((each) => this.getMachine(each))) {
      const read = async (): Promise<string> =>
        program.running ? this.curl("--fail", ...curlFlags, `${clientUrl}/v2/keys/?quorum=true`) : "";
      await eventually(`${name} serves`, read, SLOW_POLL_MS);
      if (!program.running) throw new Error(`${name} has exited\n${program.tail()}`);
    }
  }

  /** Stops everything, moves the clock to the present, and restarts the service. */
  async passTime(): Promise<void> {
    await Promise.all([...this.#machines.values()].map(({ member }) => member.program.stop()));
    await this.#service?.program.stop();
    this.#behindMs = 0;
    if (this.#service === undefined) return;
    this.skipGraceHour("service");
    await this.startService(...this.#service.flags);
  }

  /**
   * Makes a stopped service's registry look as if the service had run until now. After downtime, tokens only expire an
   * hour later, which would hide every failure that this test looks for.
   */
  skipGraceHour(dataDir: string): void {
    const registry = new Database(join(this.lab.dir, dataDir, "registry.db"), { fileMustExist: true });
    registry.prepare("UPDATE registry SET saved_time = ?").run(Date.now());
    registry.close();
  }

  /** Starts these machines again, each with the command of its first start. */
  async restartMachines(names: readonly string[]): Promise<void> {
    for (const [name, { kind, options, member }] of this.#machines) {
      if (!names.includes(name)) continue;
      await member.program.stop();
      await this.startMachine(kind, options);
    }
  }
}
