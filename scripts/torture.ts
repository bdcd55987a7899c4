/** `node scripts/torture.ts --rounds N [--seed N] [--over direct|http]` */
import { randomInt } from "node:crypto";
import { choice, integer } from "#lib/flags/flags.ts";
import type { Ledger } from "#test/rigs/torture/ledger.ts";
import { torture } from "#test/rigs/torture/torture.ts";
import { startDirect, startOverHttp } from "#test/rigs/torture/transports.ts";
import { runInLab } from "#test/support/lab/rig/run.ts";
import { runScript } from "./run-main.ts";

const FLAGS = {
  Torture: {
    rounds: integer("times to kill the service", 300, 1, 1_000_000),
    seed: integer("where all choices come from; 0: a new one", 0, 0, 2 ** 32 - 1),
    over: choice("how the service is driven", ["direct", "http"], "http"),
  },
};

function onRound(round: number, { tokens, registrations }: Ledger): void {
  if (round % 50 === 49) console.log(`${round + 1} kills: ${tokens.length} tokens, ${registrations} members`);
}

await runScript({ name: "torture", flags: FLAGS }, async ({ rounds, over, seed: given }) => {
  const seed = given || randomInt(1, 2 ** 32);
  const start = over === "http" ? startOverHttp : startDirect;
  console.log(`seed ${seed}`);
  const again = `node scripts/torture.ts --rounds ${rounds} --seed ${seed} --over ${over}`;
  const hasPassed = await runInLab({ again }, async (lab) => {
    const { kills, tokens, registrations, waiters } = await torture(lab, { start, seed, rounds, onRound });
    console.log(
      `${kills} kills: all ${tokens} tokens and ${registrations} members are there, ${waiters} waiters counted right`,
    );
  });
  return hasPassed ? 0 : 1;
});
