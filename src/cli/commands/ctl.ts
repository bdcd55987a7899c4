/** `quorate ctl`: the operator's commands, which live in `src/cli/ctl`. */

import { type CommandEntry, type CommandGroup, listExamples } from "#cli/ctl/command.ts";
import { CTL_ROOT } from "#cli/ctl/commands.ts";
import { runCtl } from "#cli/ctl/ctl.ts";
import { GLOBAL_FLAGS } from "#cli/ctl/global-flags.ts";
import { withoutVariable, withVariablePrefix } from "#lib/flags/flags.ts";
import { type Command, hideCommandLine, printHelp } from "../support/command.ts";
import { formatManual, type Manual } from "../support/manual.ts";

const GLOBAL = { "Global flags": withVariablePrefix("ETCDCTL_", GLOBAL_FLAGS) };

export const ctl: Command = {
  ...(await buildManual("quorate ctl", CTL_ROOT)),
  run(argv) {
    hideCommandLine();
    return runCtl(argv, process.env, async (name, entry) =>
      printHelp(formatManual(await buildManual(name, entry))),
    );
  },
};

async function buildManual(name: string, entry: CommandEntry | CommandGroup): Promise<Manual> {
  const title = `${name}: ${entry.summary}`;
  const examples = listExamples(name, entry);
  if ("commands" in entry) {
    const subcommands = Object.entries(entry.commands).map(
      ([word, child]) =>
        [word, { summary: child.summary, load: () => buildManual(`${name} ${word}`, child) }] as const,
    );
    const help = `${title}\n\nUsage: ${name} COMMAND [FLAGS]`;
    return { help, examples, flags: GLOBAL, subcommands: Object.fromEntries(subcommands) };
  }
  const { usage, more = "", flags } = await entry.load();
  const own = Object.entries(flags).map(([flag, value]) => [flag, withoutVariable(value)] as const);
  return {
    help: `${title}\n\nUsage: ${name.replace(/\S+$/, "")}${usage}\n\n${more.replaceAll("\n  ", "\n")}`,
    examples,
    flags: own.length === 0 ? GLOBAL : { Flags: Object.fromEntries(own), ...GLOBAL },
  };
}
