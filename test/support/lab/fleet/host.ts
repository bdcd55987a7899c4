/** A machine with a disk and a start command that never changes. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { QUORATE } from "#test/support/lab/binaries.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { Machine } from "#test/support/lab/machine.ts";
import type { Program } from "#test/support/lab/program.ts";

export type Variables = Readonly<Record<string, string>>;

export interface Image {
  /** The arguments of `quorate`. */
  readonly args: (host: Host) => readonly string[];
  readonly env: Variables;
}

export class Host extends Machine {
  readonly dataDir: string;
  readonly args: readonly string[];
  readonly #lab: Lab;
  readonly #hub: Place;
  readonly #image: Image;
  #program: Program | undefined;

  constructor(lab: Lab, hub: Place, number: number, image: Image, name = `infra${number}`) {
    super(lab, name, `10.0.1.${number}`, hub);
    this.#lab = lab;
    this.#hub = hub;
    this.#image = image;
    this.dataDir = join(lab.dir, this.name);
    this.args = image.args(this);
  }

  /** The latest start. */
  get program(): Program {
    if (this.#program === undefined) throw new Error(`${this.name} has not been started`);
    return this.#program;
  }

  start(env: Variables = {}): Program {
    this.#program = this.#lab.start(this.name, QUORATE, this.args, {
      place: this,
      env: { ...this.#image.env, ...env },
    });
    return this.#program;
  }

  /** Sends a signal to the agent and its member. */
  signal(signal: NodeJS.Signals): void {
    for (const pid of this.listProcesses()) {
      try {
        process.kill(pid, signal);
      } catch {
        // The process has ended meanwhile, as a member does with its agent.
      }
    }
  }

  /** Stops the machine, and boots its disk at another address. */
  async moveTo(number: number): Promise<Host> {
    await this.crash();
    await this.unplug();
    const moved = new Host(this.#lab, this.#hub, number, this.#image, this.name);
    await moved.plugIn();
    moved.start();
    return moved;
  }

  /** Kills every process, and keeps the disk. */
  async crash(): Promise<void> {
    await eventually(`${this.name} has no processes`, () => {
      this.signal("SIGKILL");
      return Promise.resolve(observe(this.listProcesses()).length === 0 || undefined);
    });
    await this.program.exited;
  }

  /** Cuts the link first, so that the peers' connections stay open, as after a power failure. */
  async destroy(): Promise<void> {
    await this.configure("ip link set eth0 down");
    await this.crash();
    await this.unplug();
    rmSync(this.dataDir, { recursive: true, force: true });
  }
}
