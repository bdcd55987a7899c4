/** Writes to a cluster continuously, and measures how much each event in its lifecycle disrupts the writes. */

import { join } from "node:path";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import type { Lab } from "#test/support/lab/lab.ts";
import type { Program } from "#test/support/lab/program.ts";
import { formatSeconds } from "#test/support/lab/rig/time.ts";
import type { Fleet } from "./fleet.ts";
import type { Host } from "./host.ts";

export interface Write {
  readonly key: string;
  /** In milliseconds since 1970. */
  readonly atMs: number;
  readonly revision: number;
  /** The key that got a large value in the same transaction, if any, and that value's size. */
  readonly overwrites: string | undefined;
  readonly bytes: number;
}

export class WriteRecorder {
  /** The recorded events, each with its longest time without writes. */
  readonly events: { readonly name: string; readonly gapMs: number }[] = [];
  readonly #lab: Lab;
  readonly #fleet: Fleet;
  readonly #print: (line: string) => void;
  #writer: Program | undefined;

  /** @param print Gets the lines of a table. */
  constructor(lab: Lab, fleet: Fleet, print: (line: string) => void) {
    this.#lab = lab;
    this.#fleet = fleet;
    this.#print = print;
    print(formatRow("event", "until healthy", "without writes", "typed"));
  }

  /** The acknowledged writes so far. */
  get writes(): readonly Write[] {
    const lines = (this.#writer?.output ?? "").matchAll(/^(written\S+) (\d+) (\d+)(?: (\S+) (\d+))?\n/gm);
    return Array.from(lines, ([, key = "", ms, revision, overwrites, bytes = 0]) => ({
      key,
      atMs: Number(ms),
      revision: Number(revision),
      overwrites,
      bytes: Number(bytes),
    }));
  }

  /** How often the cluster has begun to reject writes with NOSPACE. */
  get alarms(): number {
    return this.#writer?.output.match(/^nospace$/gm)?.length ?? 0;
  }

  /** @param valueBytes If set, each write also overwrites one of a few keys with a value of this size. */
  async startWriting(pauseMs: number, valueBytes = 0): Promise<void> {
    const { credentials, hub, tls } = this.#fleet;
    const env = tls === "derived" ? await this.#fleet.issueCredentials("--dir=writer") : credentials;
    const program = join(import.meta.dirname, "writer-program.ts");
    const args = [program, this.#fleet.getSrvName("client"), String(pauseMs), String(valueBytes)];
    this.#writer = this.#lab.start("writer", process.execPath, args, { place: hub, env });
    await this.#writer.waitForOutput(/written/);
  }

  async stopWriting(): Promise<void> {
    await this.#writer?.stop();
  }

  /** Writes much more than usual until `wait` resolves. */
  async burstUntil(wait: () => Promise<unknown>): Promise<void> {
    this.#writer?.kill("SIGUSR2");
    await wait();
    this.#writer?.kill("SIGUSR2");
  }

  /** Writes as fast as the cluster allows, and calls `act` in the middle of that, after `count` writes. */
  async duringBurst(count: number, act: () => Promise<unknown>): Promise<void> {
    const wanted = this.writes.length + count;
    await this.burstUntil(async () => {
      await eventually(`${count} more writes are acknowledged`, () =>
        Promise.resolve(observe(this.writes.length) >= wanted || undefined),
      );
      await act();
    });
  }

  /**
   * Runs an event, and prints a row with the time until the members, the token and DNS agree, the longest time without
   * writes, and the commands that an operator had to run.
   * @param act Causes the event, and returns the machines that must then make up the cluster.
   */
  async record(name: string, act: () => Promise<readonly Host[]>): Promise<readonly Host[]> {
    const startMs = Date.now();
    const written = this.writes.length;
    const hosts = await act();
    await this.#fleet.settle(hosts);
    const healthyMs = Date.now() - startMs;
    await this.#writer?.waitForOutput(/written.*\n/, this.#writer.mark());
    const times = this.writes.slice(Math.max(0, written - 1)).map(({ atMs }) => atMs);
    const gaps = times.slice(1).map((atMs, at) => atMs - (times[at] ?? atMs));
    const typed = this.#fleet.typed.splice(0).join("; ") || "nothing";
    const gapMs = Math.max(0, ...gaps);
    this.events.push({ name, gapMs });
    this.#print(
      formatRow(name, formatSeconds(healthyMs), gaps.length === 0 ? "-" : formatSeconds(gapMs), typed),
    );
    return hosts;
  }

  /** Returns the writes so far that any of the members lacks. */
  async findMissingWrites(hosts: readonly Host[]): Promise<readonly Write[]> {
    const { writes } = this;
    const readKeys = (host: Host): Promise<string> =>
      this.#fleet.etcdctl([host], "get", "--prefix", "--keys-only", "written/");
    const stores = (await Promise.all(hosts.map(readKeys))).map((keys) => new Set(keys.split("\n")));
    return writes.filter(({ key }) => stores.some((stored) => !stored.has(key)));
  }
}

function formatRow(name: string, healthy: string, gap: string, typed: string): string {
  return `${name.padEnd(20)}${healthy.padStart(14)}${gap.padStart(16)}  ${typed}`;
}
