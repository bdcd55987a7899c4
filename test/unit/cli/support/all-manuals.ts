import { QUORATE } from "#cli/run.ts";
import type { Manual } from "#cli/support/manual.ts";

/** Returns the manual of every command and subcommand by its full name, such as `quorate ctl member add`. */
export async function loadAllManuals(name = "quorate", manual = QUORATE): Promise<Map<string, Manual>> {
  const all = new Map([[name, manual]]);
  for (const [word, { load }] of Object.entries(manual.subcommands ?? {}))
    for (const entry of await loadAllManuals(`${name} ${word}`, await load())) all.set(...entry);
  return all;
}
