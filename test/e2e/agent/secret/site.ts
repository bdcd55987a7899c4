/** A discovery service and machines on loopback addresses of their own, each of which can be given any of two secrets. */
import { randomInt } from "node:crypto";
import { join } from "node:path";
import type { ClusterVerdict } from "#agent/rules/health/assess-cluster.ts";
import { toPageUrl } from "#client/signed/join-url.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { eventually, observe, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import type { Finished, Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import type { Quorate } from "#test/support/lab/quorate.ts";
import type { Report, SignedState } from "#wire/signed/messages.ts";

export type Secrets = readonly [joinUrl: string, previousJoinUrl?: string];
type Status = Omit<ClusterVerdict, "rows"> & { readonly machines: ClusterVerdict["rows"] };

export const FOUNDERS = [1, 2, 3];

export class Site {
  readonly backups: string;
  /** For every machine and command. */
  environment: Readonly<Record<string, string>> = {};
  /** With a scheme, the machines get explicit URLs instead of the defaults. */
  scheme: "http" | "https" | undefined;
  readonly #lab: Lab;
  readonly #kind: EtcdBinaries;
  readonly #service: Quorate;
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  readonly #running = new Map<number, Program>();

  constructor(lab: Lab, kind: EtcdBinaries, service: Quorate) {
    this.#lab = lab;
    this.#kind = kind;
    this.#service = service;
    this.backups = join(lab.dir, "backups");
  }

  getAddress(n: number): string {
    return `${this.#network}.${n}`;
  }

  /** Starts or restarts the machine `mN`, and does not wait for its member. */
  async start(n: number, secrets: Secrets, ...flags: string[]): Promise<Program> {
    await this.#running.get(n)?.stop();
    const { etcd, command = [] } = this.#kind;
    const origin = `${this.scheme}://${this.getAddress(n)}`;
    const urls = [
      `--listen-peer-urls=${origin}:2380`,
      `--initial-advertise-peer-urls=${origin}:2380`,
      `--listen-client-urls=${origin}:2379`,
      `--advertise-client-urls=${origin}:2379`,
    ];
    const member = ["--", etcd, ...command, `--name=m${n}`, `--data-dir=m${n}`];
    const rest =
      this.scheme === undefined ? [`--address=${this.getAddress(n)}`, ...member] : [...member, ...urls];
    const args = ["join", `--backup-to=${this.backups}`, ...flags, ...rest];
    const program = this.#lab.start(`m${n}`, QUORATE, args, this.#toOptions(secrets));
    this.#running.set(n, program);
    return program;
  }

  async kill(n: number): Promise<void> {
    await this.#running.get(n)?.stop("SIGKILL");
  }

  run(secrets: Secrets, ...args: string[]): Promise<Finished> {
    return this.#lab.run(QUORATE, args, this.#toOptions(secrets));
  }

  ok(secrets: Secrets, ...args: string[]): Promise<string> {
    return this.#lab.ok(QUORATE, args, this.#toOptions(secrets));
  }

  /** Runs a command that prints a join URL. */
  async createJoinUrl(secrets: Secrets, ...args: string[]): Promise<string> {
    return /^quorate\+http:\S+$/m.exec(await this.ok(secrets, ...args))?.[0] ?? "";
  }

  /** Starts three machines, waits for their first backup, and returns the join URL. */
  async found(...flags: string[]): Promise<string> {
    const joinUrl = await this.createJoinUrl(
      [""],
      "new",
      "--signed",
      "--size=3",
      `--server=${this.#service.url}`,
      ...flags,
    );
    for (const n of FOUNDERS) await this.start(n, [joinUrl]);
    await this.awaitStatus([joinUrl]);
    await eventually("a backup is reported", async () => observe(await this.readReport(joinUrl)).lastBackup);
    return joinUrl;
  }

  async readStatus(secrets: Secrets, ...flags: string[]): Promise<Status> {
    return JSON.parse((await this.run(secrets, "status", "--json", ...flags)).output) as Status;
  }

  awaitStatus(
    secrets: Secrets,
    isReached = ({ state }: Status): unknown => state === "healthy",
  ): Promise<Status> {
    const poll = async (): Promise<Status> => {
      const status = await this.readStatus(secrets);
      if (!isReached(status)) throw new Error(JSON.stringify(status));
      return status;
    };
    return eventually(String(isReached), poll, SLOW_POLL_MS);
  }

  async readReport(joinUrl: string): Promise<Report> {
    const response = await fetch(`${toPageUrl(joinUrl)}?signed`);
    const { report } = (await response.json()) as SignedState;
    return JSON.parse(report?.message ?? "{}") as Report;
  }

  #toOptions([joinUrl, previous = ""]: Secrets): { env: Record<string, string> } {
    return { env: { ...this.environment, QUORATE_JOIN_URL: joinUrl, QUORATE_PREVIOUS_JOIN_URL: previous } };
  }
}
