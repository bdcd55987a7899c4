/** The description of a command, from which its help, completion, reference page and man page are made. Pure. */
import { must } from "#lib/assert.ts";
import { describeFlags, type FlagGroups, mergeFlagGroups } from "#lib/flags/flags.ts";

export interface Manual {
  /** `NAME: SUMMARY`, the usage and any further paragraphs. An indented paragraph is shown as code. */
  readonly help: string;
  /** Shell commands, each with an optional `# comment` line before it. A test parses them with the real flags. */
  readonly examples: readonly string[];
  readonly flags: FlagGroups;
  /** The few flags that most users need, which `--help` lists first. */
  readonly commonFlags?: readonly string[];
  readonly subcommands?: Readonly<Record<string, ManualEntry>>;
  /** The words that completion offers as arguments. Without this property, it offers file names. */
  readonly argumentWords?: readonly string[] | undefined;
}

export interface ManualEntry<M extends Manual = Manual> {
  /** One line for the list of commands. */
  readonly summary: string;
  /** The heading above this entry in the list. */
  readonly group?: string;
  readonly load: () => Promise<M>;
}

/** Returns the paragraphs that list the subcommands, by heading. */
export function formatCommandLists({
  subcommands = {},
}: Manual): (readonly [heading: string, text: string])[] {
  const entries = Object.entries(subcommands);
  const width = Math.max(...entries.map(([name]) => name.length));
  return [...Map.groupBy(entries, ([, { group = "Commands" }]) => group)].map(([heading, group]) => [
    heading,
    group.map(([name, { summary }]) => `  ${name.padEnd(width)}  ${summary}`).join("\n"),
  ]);
}

/** Returns the text of `--help`. */
export function formatManual(manual: Manual, flags = describeFlags(arrangeFlags(manual))): string {
  const examples = ["Examples", manual.examples.join("\n").replaceAll(/^/gm, "  ")];
  const sections = [...formatCommandLists(manual), examples].map(([heading, text]) => `${heading}:\n${text}`);
  return `${[manual.help.trimEnd(), ...sections, flags].join("\n\n").trimEnd()}\n`;
}

/** Moves the common flags out of their groups, into a first group of their own. */
function arrangeFlags({ flags, commonFlags }: Manual): FlagGroups {
  if (commonFlags === undefined) return flags;
  const all = mergeFlagGroups(flags);
  const common = commonFlags.map(
    (name) => [name, must(all[name], () => `--${name} is not declared`)] as const,
  );
  const others = Object.entries(flags).flatMap(([title, table]) => {
    const rest = Object.entries(table).filter(([name]) => !commonFlags.includes(name));
    return rest.length === 0 ? [] : [[title, Object.fromEntries(rest)] as const];
  });
  return { "Common flags": Object.fromEntries(common), ...Object.fromEntries(others) };
}
