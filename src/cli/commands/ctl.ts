/** `quorate ctl`: the operator's commands, which live in `src/tools/ctl`. */
import { type FlagTable, withoutVariable, withVariablePrefix } from "#lib/flags/flags.ts";
import { type CommandEntry, type CommandGroup, examplesOf } from "#tools/ctl/command.ts";
import { ROOT } from "#tools/ctl/commands.ts";
import { runCtl } from "#tools/ctl/ctl.ts";
import { GLOBAL_FLAGS } from "#tools/ctl/global-flags.ts";
import type { Command } from "../support/command.ts";
import type { Manual } from "../support/manual.ts";

const GLOBAL = { "Global flags": withVariablePrefix("ETCDCTL_", GLOBAL_FLAGS) };

export const ctl: Command = {
  ...manualOf("quorate ctl", ROOT),
  run: async (argv) => runCtl(argv, process.env),
};

function manualOf(name: string, entry: CommandEntry | CommandGroup, own: FlagTable = {}): Manual {
  const flags = Object.fromEntries(
    Object.entries(own).map(([flag, value]) => [flag, withoutVariable(value)]),
  );
  const manual = {
    help: `${name}: ${entry.summary}`,
    examples: examplesOf(name, entry),
    flags: { Flags: flags, ...GLOBAL },
  };
  if (!("commands" in entry)) return manual;
  const subcommands = Object.entries(entry.commands).map(([word, child]) => {
    const load = async (): Promise<Manual> =>
      manualOf(`${name} ${word}`, child, "load" in child ? (await child.load()).flags : {});
    return [word, { summary: child.summary, load }] as const;
  });
  return { ...manual, subcommands: Object.fromEntries(subcommands) };
}
