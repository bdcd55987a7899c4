/** The types of a command and of a tree of commands. */
import type { FlagTable, FlagValues } from "#lib/flags/flags.ts";
import type { CtlSession } from "./session.ts";

export interface CtlCommand<F extends FlagTable = FlagTable> {
  /** The usage line, including the command's name: `get [options] <key> [range_end]`. */
  readonly usage: string;
  /** The description that help prints after the summary. */
  readonly more?: string;
  /** The flags in addition to the global ones. */
  readonly flags: F;
  /** Runs the command. The exit code is 0 unless it throws. @throws CtlError */
  readonly run: (
    session: CtlSession,
    args: readonly string[],
    flags: FlagValues<F>,
    /** The arguments after `--`, or undefined if there is no `--`. */
    afterDashes: readonly string[] | undefined,
  ) => Promise<unknown> | void;
}

/** Defines a command and infers the types of its flags, if it has any. */
export function command<const F extends FlagTable>(
  definition: Omit<CtlCommand<F>, "flags"> & { readonly flags?: F },
): CtlCommand {
  return { flags: {}, ...definition } as unknown as CtlCommand;
}

export interface CommandEntry {
  /** One line for the list of commands. */
  readonly summary: string;
  /** The arguments of each example. Without any, the example is the bare command. */
  readonly examples: readonly string[];
  /** Loads the command on demand, so that `get` does not have to wait for the imports of `watch`. */
  readonly load: () => Promise<CtlCommand>;
}

/** Creates an entry that loads the export `name` of a module on demand. */
export function lazyCommand<Name extends string>(
  module: () => Promise<{ readonly [K in Name]: CtlCommand }>,
  name: Name,
  summary: string,
  ...examples: readonly string[]
): CommandEntry {
  return { summary, examples, load: async () => (await module())[name] };
}

export interface CommandGroup {
  readonly summary: string;
  readonly commands: Commands;
  /** Replaces the default, which is the first example of each command. */
  readonly examples?: readonly string[];
}

/** Commands and groups by name. */
export type Commands = Readonly<Record<string, CommandEntry | CommandGroup>>;

/**
 * Returns an entry's examples as whole command lines.
 * @param name The entry's full name, such as `quorate ctl lease`.
 */
export function listExamples(name: string, entry: CommandEntry | CommandGroup): string[] {
  if ("commands" in entry && entry.examples === undefined)
    return Object.entries(entry.commands).flatMap(([word, child]) =>
      listExamples(`${name} ${word}`, child).slice(0, 1),
    );
  return entry.examples?.length ? entry.examples.map((args) => `${name} ${args}`.trimEnd()) : [name];
}
