/** A machine that runs `quorate join`, with an address and a disk of its own, and the standard ports. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { Machine } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";
import { toMemberCommand } from "./under-join.ts";

export type Variables = Readonly<Record<string, string>>;

/** The settings that may differ from one start of a machine to the next. */
export interface Settings {
  readonly kind?: EtcdBinaries;
  /** The program that runs the agent, instead of this checkout's. */
  readonly quorate?: string;
  /** The flags for `quorate join`. */
  readonly flags?: readonly string[];
  readonly etcdFlags?: readonly string[];
  readonly env?: Variables;
  /** With a scheme, etcd gets explicit URLs, so the agent supplies none of its defaults. */
  readonly scheme?: "http" | "https";
  /** Where the agent runs, for example beside a small disk. */
  readonly place?: Place;
}

export interface HostSettings extends Settings {
  readonly kind: EtcdBinaries;
  readonly name: string;
  readonly dataDir?: string;
}

/** Adds the flags and variables of `more` to those of `base`. Its other settings replace those of `base`. */
export function addSettings<T extends Settings>(base: T, more: Settings): T {
  return {
    ...base,
    ...more,
    flags: [...(base.flags ?? []), ...(more.flags ?? [])],
    etcdFlags: [...(base.etcdFlags ?? []), ...(more.etcdFlags ?? [])],
    env: { ...base.env, ...more.env },
  };
}

export class Host extends Machine {
  readonly settings: HostSettings;
  readonly dataDir: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  readonly #lab: Lab;
  readonly #hasNamespace: boolean;
  #program: Program | undefined;

  /** @param hub Undefined for a machine on loopback, which has no network of its own to configure or to cut. */
  constructor(lab: Lab, hub: Place | undefined, address: string, settings: HostSettings) {
    const { name, scheme = "https", dataDir = join(lab.dir, name) } = settings;
    super(lab, name, address, hub);
    this.#lab = lab;
    this.#hasNamespace = hub !== undefined;
    this.settings = settings;
    this.dataDir = dataDir;
    this.clientUrl = `${scheme}://${address}:2379`;
    this.peerUrl = `${scheme}://${address}:2380`;
  }

  /** The latest start. */
  get program(): Program {
    if (this.#program === undefined) throw new Error(`${this.name} has not been started`);
    return this.#program;
  }

  /** @param more Settings for this start only. */
  start(more: Settings = {}): Program {
    const settings = addSettings(this.settings, more);
    const { quorate = QUORATE, env = {}, place = this.#hasNamespace ? this : undefined } = settings;
    this.#program = this.#lab.start(this.name, quorate, this.buildArguments(settings), { place, env });
    return this.#program;
  }

  /** Does what `systemctl restart` does, and does not wait for the member. */
  async restart(more?: Settings): Promise<void> {
    await this.program.stop();
    this.start(more);
  }

  /** Returns the arguments of `quorate`. */
  buildArguments({ kind, scheme, flags = [], etcdFlags = [] } = this.settings): readonly string[] {
    const identity = [`--name=${this.name}`, `--data-dir=${this.dataDir}`];
    const member = ["--", ...toMemberCommand(kind)];
    if (scheme !== undefined)
      return ["join", ...flags, ...member, ...identity, ...this.listUrlFlags(scheme), ...etcdFlags];
    return ["join", ...identity, `--address=${this.address}`, ...flags, ...member, ...etcdFlags];
  }

  listUrlFlags(scheme: string): readonly string[] {
    const origin = `${scheme}://${this.address}`;
    return [
      ...["listen", "advertise"].map((verb) => `--${verb}-client-urls=${origin}:2379`),
      ...["listen", "initial-advertise"].map((verb) => `--${verb}-peer-urls=${origin}:2380`),
    ];
  }

  /** Sends a signal to every process in the machine's namespace. */
  signal(signal: NodeJS.Signals): void {
    for (const pid of this.listProcesses()) {
      try {
        process.kill(pid, signal);
      } catch {
        // The process has ended meanwhile, as a member does with its agent.
      }
    }
  }

  /** Kills the agent and its member, and keeps the disk. */
  async crash(): Promise<void> {
    await eventually(`${this.name} has no processes`, () => {
      this.signal("SIGKILL");
      return Promise.resolve(observe(this.listProcesses()).length === 0 || undefined);
    });
    await this.program.stop("SIGKILL");
  }

  /** Cuts the link first, so that the peers' connections stay open, as after a power failure. */
  async destroy(): Promise<void> {
    await this.configure("ip link set eth0 down");
    await this.crash();
    await this.unplug();
    rmSync(this.dataDir, { recursive: true, force: true });
  }
}

/** Returns the flags with which etcdctl or curl presents one of the machine's derived certificates at a client port. */
export function toTlsFlags(
  { dataDir }: Pick<Host, "dataDir">,
  identity: "root" | "server" | "peer",
): string[] {
  const file = join(dataDir, `agent/tls/${identity}.pem`);
  return ["--cacert", join(dataDir, "agent/tls/client-ca.pem"), "--cert", file, "--key", file];
}
