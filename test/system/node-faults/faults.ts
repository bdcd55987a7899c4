/** Injects a seeded sequence of faults into a cluster. */

import type { Cluster, ClusterMember } from "#test/support/lab/cluster.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import type { Random } from "#test/support/random.ts";

/** The duration of a fault and of the pause after it, in milliseconds. */
const FAULT_MS = [200, 2500] as const;
const PEACE_MS = [100, 1500] as const;

export const FAULT_KINDS = [
  "kill",
  "kill the leader",
  "kill all",
  "end",
  "stop",
  "stop the leader",
  "isolate",
  "isolate the leader",
  "silence",
  "cut one wire",
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

export class Faults {
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly counts: Map<FaultKind, number> = new Map();

  constructor(cluster: Cluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /** Runs until the signal aborts, and leaves no fault in effect. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const kind = FAULT_KINDS[this.#random.below(FAULT_KINDS.length)] ?? "kill";
      await this.#inject(kind, signal);
      this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
      await pause(this.#drawBetween(PEACE_MS), signal);
    }
  }

  async #inject(kind: FaultKind, signal: AbortSignal): Promise<void> {
    const { members, links } = this.#cluster;
    const victim = kind.endsWith("the leader") ? await this.#cluster.leader() : this.#pickMember();
    const waitOutFault = (): Promise<void> => pause(this.#drawBetween(FAULT_MS), signal);
    switch (kind) {
      case "kill":
      case "kill the leader":
        await victim.program.stop("SIGKILL");
        await waitOutFault();
        return this.#cluster.restart(victim);
      case "kill all":
        await Promise.all(members.map(async ({ program }) => program.stop("SIGKILL")));
        await Promise.all(members.map(async (member) => this.#cluster.restart(member)));
        return;
      case "end":
        await victim.program.stop("SIGTERM");
        return this.#cluster.restart(victim);
      case "stop":
      case "stop the leader":
        victim.program.kill("SIGSTOP");
        await waitOutFault();
        victim.program.kill("SIGCONT");
        return;
      case "isolate":
      case "isolate the leader":
      case "silence":
        for (const other of members)
          if (other !== victim) links.cut(victim.name, other.name, kind === "silence" ? "silent" : "broken");
        await waitOutFault();
        links.heal();
        return;
      case "cut one wire": {
        const other = this.#pickMember();
        links.cut(victim.name, other.name);
        await waitOutFault();
        links.heal();
      }
    }
  }

  #pickMember(): ClusterMember {
    const { members } = this.#cluster;
    const member = members[this.#random.below(members.length)];
    if (member === undefined) throw new Error("an empty cluster");
    return member;
  }

  #drawBetween([low, high]: readonly [number, number]): number {
    return low + this.#random.below(high - low);
  }
}
