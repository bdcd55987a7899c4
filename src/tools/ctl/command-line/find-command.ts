/** Finds the command in a command line. Its words may be abbreviated and mixed with flags. */

import { type FlagTable, isSwitch } from "#lib/flags/flags.ts";
import { findFlag } from "#lib/flags/parse.ts";
import type { CommandEntry, CommandGroup, Commands } from "../command.ts";

export interface CommandMatch {
  readonly words: readonly string[];
  /** The command, or a group if the line ends before it names a command. */
  readonly entry: CommandEntry | CommandGroup;
  /** The line without the command's words. */
  readonly rest: readonly string[];
  /** The word that matched no command of the group. */
  readonly unknown?: string;
}

/**
 * Walks down the tree of commands for as long as the arguments match.
 * @param flags The global flags, needed to know which of them take a value.
 */
export function findCommand(root: CommandGroup, flags: FlagTable, argv: readonly string[]): CommandMatch {
  let entry: CommandEntry | CommandGroup = root;
  const words: string[] = [];
  const rest = [...argv];
  while ("commands" in entry) {
    const at: number = findFirstArgument(rest, flags, entry.commands);
    const typed: string | undefined = at === -1 ? undefined : rest[at];
    if (typed === undefined) return { words, entry, rest };
    const name: string | undefined = resolveCommandName(entry.commands, typed);
    const next: CommandEntry | CommandGroup | undefined =
      name === undefined ? undefined : entry.commands[name];
    if (name === undefined || next === undefined) return { words, entry, rest, unknown: typed };
    rest.splice(at, 1);
    words.push(name);
    entry = next;
  }
  return { words, entry, rest };
}

/** Resolves a name or an unambiguous prefix of one. */
function resolveCommandName(commands: Commands, typed: string): string | undefined {
  if (Object.hasOwn(commands, typed)) return typed;
  const [only, ...others] = Object.keys(commands).filter((name) => name.startsWith(typed));
  return others.length === 0 ? only : undefined;
}

/** Returns the index of the first positional argument, or -1. */
function findFirstArgument(argv: readonly string[], flags: FlagTable, commands: Commands): number {
  for (let at = 0; at < argv.length; at += 1) {
    const argument = argv[at] ?? "";
    if (argument === "--") return -1;
    if (!argument.startsWith("-") || argument === "-") return at;
    if (argument.includes("=")) continue;
    const flag =
      findFlag(flags, argument.replace(/^--?/, ""))?.flag ??
      Object.values(flags).find(({ short }) => argument === `-${short}`);
    const next = argv[at + 1] ?? "";
    // The command's own flags are not known yet. The word after such a flag is its value unless it names a command.
    const isValue =
      flag === undefined ? !next.startsWith("-") && !Object.hasOwn(commands, next) : !isSwitch(flag);
    if (isValue) at += 1;
  }
  return -1;
}
