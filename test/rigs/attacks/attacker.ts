/** The attacker's own process, so that its traffic does not delay the measuring client. It runs one attack at a time. */
import { must } from "#lib/assert.ts";
import { serveCalls } from "#test/support/lab/rig/helper.ts";
import type { Tally } from "#test/support/lab/rig/measure.ts";
import type { Victim } from "./attack.ts";
import { ATTACKS, FLOODS } from "./catalog.ts";
import { sendFlood } from "./floods/send-flood.ts";
import { sendBurst } from "./public/bursts.ts";
import { sendTactics } from "./public/send-tactics.ts";
import { stopTraffic } from "./traffic.ts";

/** Names an attack or a flood, or asks for a burst or all tactics of the attack on a public service. */
export type AttackOrder =
  { readonly name: string; readonly victim: Victim } | { readonly burst: string } | "tactics";

export interface AttackResult {
  /** The responses to a flood. */
  readonly tally?: Tally;
  /** A summary of the requests and responses of a burst or the tactics. */
  readonly report?: string;
  /** The attacker's own CPU time, as a share of one core. */
  readonly cpuShare: number;
}

export interface Attacker {
  /** Prepares the victim, and starts the traffic. */
  start(order: AttackOrder): Promise<void>;
  stop(): AttackResult;
}

type ReadOutcome = () => Omit<AttackResult, "cpuShare">;

async function startTraffic(order: AttackOrder): Promise<ReadOutcome> {
  if (order === "tactics" || "burst" in order) {
    const summarize = await (order === "tactics" ? sendTactics() : sendBurst(order.burst));
    return () => ({ report: summarize() });
  }
  const { name, victim } = order;
  const flood = FLOODS[name];
  if (flood === undefined) await must(ATTACKS[name], () => `no attack is named ${name}`).start(victim);
  const outcome = flood === undefined ? {} : { tally: sendFlood(flood, victim) };
  return () => outcome;
}

let running: { readOutcome: ReadOutcome; startMs: number; cpu: NodeJS.CpuUsage } | undefined;

serveCalls<Attacker>({
  async start(order) {
    running = { readOutcome: await startTraffic(order), startMs: performance.now(), cpu: process.cpuUsage() };
  },
  stop() {
    const { readOutcome, startMs, cpu } = must(running, () => "no attack has started");
    const { user, system } = process.cpuUsage(cpu);
    const cpuShare = (user + system) / 1000 / (performance.now() - startMs);
    stopTraffic();
    return { ...readOutcome(), cpuShare };
  },
});
