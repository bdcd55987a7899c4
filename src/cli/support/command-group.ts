/** A command that only selects a subcommand, such as `quorate pki`. */
import { UsageError } from "#lib/errors.ts";
import { flagsOf } from "#lib/flags/flags.ts";
import { type Command, expandHelp, needsHelp, printHelp } from "./command.ts";

export function commandGroup(
  name: string,
  help: string,
  entries: Readonly<Record<string, Command>>,
): Command {
  return {
    help,
    subcommands: Object.values(entries),
    flags: Object.fromEntries(
      Object.entries(entries).map(([word, command]) => [word, flagsOf(command.flags)]),
    ),
    async run(argv, warnings) {
      const [first, ...rest] = expandHelp(argv);
      if (needsHelp(first)) return printHelp(help, first);
      const entry = Object.hasOwn(entries, first) ? entries[first] : undefined;
      if (entry === undefined)
        throw new UsageError(
          `unknown command ${JSON.stringify(first)}; \`quorate ${name} --help\` lists the commands`,
        );
      return entry.run(rest, warnings);
    },
  };
}
