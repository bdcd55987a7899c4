/** `npm run torture -- --rounds N [--seed N] [--over direct|http]` */
import { choice, describeFlags, integer } from "#lib/flags/flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { startDirect } from "#test/stress/torture/direct.ts";
import { startOverHttp } from "#test/stress/torture/over-http.ts";
import { torture } from "#test/stress/torture/torture.ts";

const flags = {
  Torture: {
    rounds: integer("times to kill the service", 300, 1, 1_000_000),
    seed: integer("where all choices come from; 0: a new one", 0, 0, 2 ** 32 - 1),
    over: choice("how the service is driven", ["direct", "http"], "http"),
  },
};

const { values, help } = parseFlags(flags, process.argv.slice(2), {});
if (help) {
  process.stdout.write(`npm run torture -- [FLAGS]\n\n${describeFlags(flags, "QUORATE_")}\n`);
  process.exit(0);
}
const seed = values.seed === 0 ? Math.floor(Math.random() * 2 ** 32) : values.seed;
process.stdout.write(`seed ${seed}\n`);
const summary = await torture({
  start: values.over === "http" ? startOverHttp : startDirect,
  seed,
  rounds: values.rounds,
  onRound: (round, ledger) => {
    if (round % 50 === 49)
      process.stdout.write(
        `${round + 1} kills: ${ledger.tokens.length} tokens, ${ledger.registrations} members\n`,
      );
  },
});
process.stdout.write(
  `${summary.kills} kills: all ${summary.tokens} tokens and ${summary.registrations} members are there, ${summary.waiters} waiters counted right\n`,
);
