/** Runs one attack in its own process, so that it does not delay the measuring client: `NAME VICTIM_JSON SECONDS`. */
import { must } from "#lib/assert.ts";
import { ATTACKS, type Victim } from "./attacks.ts";

const [name = "", victim = "", seconds] = process.argv.slice(2);
await must(ATTACKS[name], () => `no attack is named ${name}`).start(JSON.parse(victim) as Victim);
process.stdout.write("attacking\n");
setTimeout(() => process.exit(0), Number(seconds) * 1000);
