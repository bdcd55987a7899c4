/** Commands that have subcommands. */

import { UsageError } from "#lib/errors.ts";
import { mergeFlagGroups } from "#lib/flags/flags.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { suggestName } from "#lib/flags/suggest-name.ts";
import { quoteForShell } from "#lib/quote-for-shell.ts";
import { type Command, expandHelp, needsHelp, printHelp } from "./command.ts";
import { formatManual, type Manual, type ManualEntry } from "./manual.ts";

/** Defines a command that only selects a subcommand. By default, its help shows the first example of each subcommand. */
export function defineCommandGroup(
  name: string,
  help: string,
  entries: Readonly<Record<string, Command>>,
  examples = Object.values(entries).flatMap((command) => command.examples.slice(0, 1)),
): Command {
  const manual: Manual = { help, examples, flags: {}, subcommands: describeEntries(entries) };
  return {
    ...manual,
    variableFlags: Object.fromEntries(
      Object.entries(entries).map(([word, { flags }]) => [word, mergeFlagGroups(flags)]),
    ),
    async run(argv, unknown) {
      const [first, ...rest] = expandHelp(argv);
      if (needsHelp(first))
        return printHelp(
          formatManual(manual, `Run \`quorate help ${quoteForShell(name)} COMMAND\` for a command's flags.`),
          first === undefined,
        );
      const entry = Object.hasOwn(entries, first) ? entries[first] : undefined;
      if (entry !== undefined) return entry.run(rest, unknown);
      const advice =
        suggestName("", first, Object.keys(entries)) ??
        `\`quorate ${quoteForShell(name)} --help\` lists the commands`;
      throw new UsageError(`unknown command ${JSON.stringify(first)}`, { advice });
    },
  };
}

/** Adds subcommands to a command that also runs by itself, such as `quorate up`. */
export function withSubcommands(main: Command, entries: Readonly<Record<string, Command>>): Command {
  const manual: Manual = { ...main, subcommands: describeEntries(entries) };
  return {
    ...manual,
    async run(argv, unknown) {
      const [first = "", ...rest] = argv;
      const entry = Object.hasOwn(entries, first) ? entries[first] : undefined;
      if (entry !== undefined) return entry.run(rest, unknown);
      const { help, rest: args } = parseFlags(main.flags, argv, {});
      if (help) return printHelp(formatManual(manual));
      const misplaced = args.find((word) => Object.hasOwn(entries, word));
      if (misplaced !== undefined)
        throw new UsageError(`unexpected argument "${misplaced}"`, { advice: "put it before the flags" });
      return main.run(argv, unknown);
    },
  };
}

function describeEntries(entries: Readonly<Record<string, Command>>): Record<string, ManualEntry> {
  return Object.fromEntries(
    Object.entries(entries).map(([word, command]) => [
      word,
      { summary: /: (.*)/.exec(command.help)?.[1] ?? "", load: () => Promise.resolve(command) },
    ]),
  );
}
