/** Machines that run `quorate join` with its defaults. Each has a loopback address of its own, and the standard ports. */
import { randomInt } from "node:crypto";
import { join } from "node:path";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { PATIENT } from "#test/support/lab/etcd.ts";
import type { Finished, Lab, StartOptions } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { toMemberCommand, waitForReport } from "./under-join.ts";

export const SERVING = /ready to serve client requests/;

export interface DefaultMachine {
  readonly name: string;
  readonly address: string;
  readonly clientUrl: string;
  readonly dataDir: string;
  readonly program: Program;
}

export interface MachineOptions extends StartOptions {
  readonly kind?: EtcdBinaries;
  readonly dataDir?: string;
  /** The program that runs the agent, instead of this checkout's. */
  readonly quorate?: string;
  /** For `quorate join`. */
  readonly flags?: readonly string[];
  readonly etcdFlags?: readonly string[];
}

export class DefaultCluster {
  readonly service: Quorate;
  readonly joinUrl: string;
  readonly #lab: Lab;
  readonly #etcd: EtcdBinaries;
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  readonly #names: string[] = [];

  constructor(lab: Lab, etcd: EtcdBinaries, service: Quorate, joinUrl: string) {
    this.#lab = lab;
    this.#etcd = etcd;
    this.service = service;
    this.joinUrl = joinUrl;
  }

  static async open(lab: Lab, etcd: EtcdBinaries, size: number): Promise<DefaultCluster> {
    const service = await Quorate.start(lab);
    return new DefaultCluster(lab, etcd, service, await service.newSignedToken(size));
  }

  /** Starts the founders, and waits for their report. */
  async found<const Names extends readonly string[]>(
    names: Names,
    options?: MachineOptions,
  ): Promise<{ [At in keyof Names]: DefaultMachine }> {
    const machines = names.map((name) => this.start(name, options));
    await Promise.all(machines.map(({ program }) => program.waitForOutput(SERVING)));
    await waitForReport(this.joinUrl, ...names);
    return machines as { [At in keyof Names]: DefaultMachine };
  }

  /** The same name gets the same address and disk again. */
  start(name: string, options: MachineOptions = {}): DefaultMachine {
    const { kind = this.#etcd, flags = [], etcdFlags = [], quorate = QUORATE } = options;
    if (!this.#names.includes(name)) this.#names.push(name);
    const address = `${this.#network}.${this.#names.indexOf(name) + 1}`;
    const dataDir = options.dataDir ?? join(this.#lab.dir, `${name}-${address}`);
    const own = [`--name=${name}`, `--address=${address}`, `--data-dir=${dataDir}`, ...flags];
    const args = ["join", ...own, "--", ...toMemberCommand(kind), ...etcdFlags];
    const env = { QUORATE_JOIN_URL: this.joinUrl, ...options.env };
    const program = this.#lab.start(name, quorate, args, { ...options, env });
    return { name, address, clientUrl: `https://${address}:2379`, dataDir, program };
  }

  /** Runs a command of quorate with nothing but the join URL. */
  operate(...args: readonly string[]): Promise<Finished> {
    return this.#lab.run(QUORATE, args, { env: { QUORATE_JOIN_URL: this.joinUrl } });
  }

  /** Like `operate`, but returns while the command runs. */
  startCommand(...args: readonly string[]): Program {
    return this.#lab.start(args[0] ?? "quorate", QUORATE, args, { env: { QUORATE_JOIN_URL: this.joinUrl } });
  }

  /** Runs the real etcdctl as the user root, with the machine's own files. */
  etcdctl(machine: DefaultMachine, ...args: readonly string[]): Promise<string> {
    const flags = [`--endpoints=${machine.clientUrl}`, ...toTlsFlags(machine, "root"), ...PATIENT[3]];
    return this.#lab.ok(this.#etcd.etcdctl, [...flags, ...args]);
  }
}

/** Returns the flags with which etcdctl or curl presents one of the machine's certificates at a client port. */
export function toTlsFlags(
  { dataDir }: Pick<DefaultMachine, "dataDir">,
  identity: "root" | "server" | "peer",
): string[] {
  const file = join(dataDir, `agent/tls/${identity}.pem`);
  return ["--cacert", join(dataDir, "agent/tls/client-ca.pem"), "--cert", file, "--key", file];
}
