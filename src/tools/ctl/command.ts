/**
 * What a command is, and a tree of them. A set of commands (`v3`) belongs to one API: it says what all of its commands are
 * told about, and what a failure means.
 */
import type { CtlFlags, CtlValues } from "./flags.ts";

/** @template S The session: what a command gets of its set: printers, a connection. */
export interface Command<S, F extends CtlFlags = CtlFlags> {
  /** As help shows it, with the command's own name: `get [options] <key> [range_end]`. */
  readonly usage: string;
  /** What the summary cannot say. */
  readonly more?: string;
  /** Besides those of the set. */
  readonly flags: F;
  /** @throws Failure. Without one the exit code is 0. */
  readonly run: (
    session: S,
    args: readonly string[],
    flags: CtlValues<F>,
    /** Of the arguments, those behind `--`; undefined without one. */
    behind: readonly string[] | undefined,
  ) => Promise<void>;
}

/** Type inference for `flags`. */
export function command<S, const F extends CtlFlags>(made: Command<S, F>): Command<S> {
  return made as unknown as Command<S>;
}

export interface CommandEntry<S> {
  /** One line for the list of commands. */
  readonly summary: string;
  /** Loaded when it is asked for: a get need not wait for what a watch needs. */
  readonly load: () => Promise<Command<S>>;
}

/** One of a module. */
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

/** By name. */
export type Commands<S> = Readonly<Record<string, CommandEntry<S> | CommandGroup<S>>>;

export type Environment = Readonly<Record<string, string | undefined>>;

/** All commands for one API. */
export interface CommandSet<S> {
  /** Flags of all commands; each has a variable: `--write-out` is `ETCDCTL_WRITE_OUT`. */
  readonly flags: CtlFlags;
  /** Known besides theirs. */
  readonly variables: readonly string[];
  readonly commands: Commands<S>;
  /** @param given Values of the flags that were given, also as variables. */
  readonly open: (given: ReadonlyMap<string, unknown>, environment: Environment) => S;
  /** After the command, whether it failed or not. */
  readonly close: (session: S) => void;
  /** Stands before why a command has failed. */
  readonly prefix: string;
  /** Where there is no such command. */
  readonly unknownCommandCode: number;
  /** What a call has failed with, and what to do about it; undefined for what is no failure of a call. */
  readonly explain: (session: S, error: unknown) => Promise<Explained | undefined>;
}

export interface Explained {
  /** As etcdctl says it. */
  readonly message: string;
  readonly hint?: string | undefined;
}
