/** The types of a command, a tree of commands, and the command table of one API version. */
import type { FlagTable, FlagValues } from "#lib/flags/flags.ts";
import type { Environment } from "#lib/flags/parse.ts";

/** @template S The session, which gives a command its connection and printers. */
export interface Command<S, F extends FlagTable = FlagTable> {
  /** The usage line, including the command's name: `get [options] <key> [range_end]`. */
  readonly usage: string;
  /** The description that help prints after the summary. */
  readonly more?: string;
  /** The flags in addition to the global ones. */
  readonly flags: F;
  /** @throws Failure. The exit code is 0 otherwise. */
  readonly run: (
    session: S,
    args: readonly string[],
    flags: FlagValues<F>,
    /** The arguments after `--`, or undefined if there is no `--`. */
    afterDashes: readonly string[] | undefined,
  ) => Promise<void>;
}

/** Defines a command and infers the types of its flags. */
export function command<S, const F extends FlagTable>(made: Command<S, F>): Command<S> {
  return made as unknown as Command<S>;
}

export interface CommandEntry<S> {
  /** One line for the list of commands. */
  readonly summary: string;
  /** Commands load on demand, so that `get` does not pay for the imports of `watch`. */
  readonly load: () => Promise<Command<S>>;
}

/** An entry that loads the export `name` of a module on demand. */
export function from<S, Name extends string>(
  module: () => Promise<{ readonly [K in Name]: Command<S> }>,
  name: Name,
  summary: string,
): CommandEntry<S> {
  return { summary, load: async () => (await module())[name] };
}

export interface CommandGroup<S> {
  readonly summary: string;
  readonly commands: Commands<S>;
}

/** Commands and groups by name. */
export type Commands<S> = Readonly<Record<string, CommandEntry<S> | CommandGroup<S>>>;

/** All commands for one API. */
export interface CommandTable<S> {
  /** The global flags. Each has an environment variable: `--write-out` is `ETCDCTL_WRITE_OUT`. */
  readonly flags: FlagTable;
  /** Known environment variables that belong to no flag. */
  readonly variables: readonly string[];
  readonly commands: Commands<S>;
  /** @param given The values of the flags set on the command line or in the environment. */
  readonly open: (given: ReadonlyMap<string, unknown>, environment: Environment) => S;
  /** Called after the command, whether or not it failed. */
  readonly close: (session: S) => void;
  /** The prefix of error messages. */
  readonly prefix: string;
  /** The exit code for an unknown command. */
  readonly unknownCommandCode: number;
  /** Describes a failed call and suggests a fix. Returns undefined for any other error. */
  readonly explain: (session: S, error: unknown) => Promise<Explanation | undefined>;
}

export interface Explanation {
  /** The message in etcdctl's wording. */
  readonly message: string;
  readonly hint?: string | undefined;
}
