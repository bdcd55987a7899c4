/**
 * Runs attacks in its own process, so that they do not delay the measuring client. It takes one `AttackOrder` at a
 * time.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "#lib/assert.ts";
import type { Victim } from "./attack.ts";
import { ATTACKS } from "./attacks.ts";
import { FLOODS } from "./floods/floods.ts";
import { sendFlood, type Tally } from "./floods/send-flood.ts";
import { stopTraffic } from "./traffic.ts";

export interface AttackOrder {
  readonly name: string;
  readonly victim: Victim;
  readonly seconds: number;
}

/** The second reply to an order. The first one is sent when the traffic starts. */
export interface AttackResult {
  /** Only floods have a tally. */
  readonly tally: Tally | undefined;
  /** The attacker's own CPU time, as a share of one core. */
  readonly cpuShare: number;
}

async function attack({ name, victim, seconds }: AttackOrder): Promise<void> {
  const flood = FLOODS[name];
  if (flood === undefined) await must(ATTACKS[name], () => `no attack is named ${name}`).start(victim);
  const tally = flood && sendFlood(flood, victim);
  const before = process.cpuUsage();
  process.send?.("attacking");
  await sleep(seconds * 1000);
  const { user, system } = process.cpuUsage(before);
  stopTraffic();
  process.send?.({ tally, cpuShare: (user + system) / 1e6 / seconds } satisfies AttackResult);
}

process.on("message", (order: AttackOrder) => void attack(order)).on("disconnect", () => process.exit(0));
