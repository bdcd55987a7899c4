/** A command that only selects a subcommand, such as `quorate pki`. */
import { UsageError } from "#lib/errors.ts";
import { mergeFlagGroups } from "#lib/flags/flags.ts";
import { suggestName } from "#lib/flags/suggest-name.ts";
import { type Command, expandHelp, needsHelp, printHelp } from "./command.ts";
import { formatManual, type Manual } from "./manual.ts";

/** Defines a group of subcommands. By default, its help shows the first example of each subcommand. */
export function defineCommandGroup(
  name: string,
  help: string,
  entries: Readonly<Record<string, Command>>,
  examples = Object.values(entries).flatMap((command) => command.examples.slice(0, 1)),
): Command {
  const each = <T>(convert: (command: Command) => T): Record<string, T> =>
    Object.fromEntries(Object.entries(entries).map(([word, command]) => [word, convert(command)]));
  const subcommands = each((command) => ({
    summary: /: (.*)/.exec(command.help)?.[1] ?? "",
    load: () => Promise.resolve(command),
  }));
  const manual: Manual = { help, examples, flags: {}, subcommands };
  return {
    ...manual,
    variableFlags: each(({ flags }) => mergeFlagGroups(flags)),
    async run(argv, warnings) {
      const [first, ...rest] = expandHelp(argv);
      if (needsHelp(first))
        return printHelp(
          formatManual(manual, `Run \`quorate help ${name} COMMAND\` for a command's flags.`),
          first === undefined,
        );
      const entry = Object.hasOwn(entries, first) ? entries[first] : undefined;
      if (entry !== undefined) return entry.run(rest, warnings);
      const advice =
        suggestName("", first, Object.keys(entries)) ?? `\`quorate ${name} --help\` lists the commands`;
      throw new UsageError(`unknown command ${JSON.stringify(first)}`, { advice });
    },
  };
}
