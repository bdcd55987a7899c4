/** Finds the command in a command line: its words may have flags before and between them, and may be cut short. Pure. */
import type { CommandEntry, CommandGroup, Commands } from "./command.ts";
import type { CtlFlags } from "./flags.ts";

export interface Found<S> {
  readonly words: readonly string[];
  /** A group where the line ends before a command. */
  readonly entry: CommandEntry<S> | CommandGroup<S>;
  /** The line without the command's words. */
  readonly rest: readonly string[];
  /** A word where a command of the group had to stand. */
  readonly unknown?: string;
}

/** @param flags Of all commands: which of them take the word behind them. */
export function findCommand<S>(root: CommandGroup<S>, flags: CtlFlags, argv: readonly string[]): Found<S> {
  let entry: CommandEntry<S> | CommandGroup<S> = root;
  const words: string[] = [];
  const rest = [...argv];
  while ("commands" in entry) {
    const at: number = firstArgument(rest, flags, entry.commands);
    const typed: string | undefined = at === -1 ? undefined : rest[at];
    if (typed === undefined) return { words, entry, rest };
    const name: string | undefined = nameOf(entry.commands, typed);
    const next: CommandEntry<S> | CommandGroup<S> | undefined =
      name === undefined ? undefined : entry.commands[name];
    if (name === undefined || next === undefined) return { words, entry, rest, unknown: typed };
    rest.splice(at, 1);
    words.push(name);
    entry = next;
  }
  return { words, entry, rest };
}

/** The beginning of a name stands for it where no other one begins so. */
function nameOf<S>(commands: Commands<S>, typed: string): string | undefined {
  if (Object.hasOwn(commands, typed)) return typed;
  const [only, ...others] = Object.keys(commands).filter((name) => name.startsWith(typed));
  return others.length === 0 ? only : undefined;
}

/** @returns -1 for none. */
function firstArgument<S>(argv: readonly string[], flags: CtlFlags, commands: Commands<S>): number {
  for (let at = 0; at < argv.length; at += 1) {
    const argument = argv[at] ?? "";
    if (argument === "--") return -1;
    if (!argument.startsWith("-") || argument === "-") return at;
    if (argument.includes("=")) continue;
    const [, flag] =
      Object.entries(flags).find(([name, { short }]) =>
        [`--${name}`, `-${name}`, `-${short}`].includes(argument),
      ) ?? [];
    const next = argv[at + 1] ?? "";
    // Which flags a command has is not known yet: a word behind one of them is its value, unless it names a command.
    const isValue =
      flag === undefined ? !next.startsWith("-") && !Object.hasOwn(commands, next) : flag.placeholder !== "";
    if (isValue) at += 1;
  }
  return -1;
}
