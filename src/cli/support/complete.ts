/** Finds the candidates for shell completion. Pure. */
import { type Flag, isSwitch, mergeFlagGroups } from "#lib/flags/flags.ts";
import type { Manual } from "./manual.ts";

/**
 * Completes the last word of a command line.
 * @param line The words after `quorate`. The last one is incomplete, and may be empty.
 * @returns A line for each candidate: the whole word, optionally followed by a tab and a description. Undefined if the
 * shell should complete file names.
 */
export async function complete(root: Manual, line: readonly string[]): Promise<string[] | undefined> {
  const before = line.slice(0, -1);
  const typed = line.at(-1) ?? "";
  if (before.includes("--")) return undefined;
  let manual = root;
  let awaited: Flag<unknown> | undefined;
  let hasArgument = false;
  for (const word of before) {
    if (awaited !== undefined) awaited = undefined;
    else if (word.startsWith("-")) {
      const flag = findFlag(manual, word);
      if (flag !== undefined && !isSwitch(flag)) awaited = flag;
    } else if (manual.subcommands === undefined) hasArgument = true;
    else if (word !== "help") {
      const entry = new Map(Object.entries(manual.subcommands)).get(word);
      if (entry === undefined) return [];
      manual = await entry.load();
    }
  }
  const [, name = ""] = /^(-[^=]+)=/.exec(typed) ?? [];
  const flag = awaited ?? findFlag(manual, name);
  const found =
    flag === undefined
      ? listWords(manual, typed, hasArgument)
      : listFlagValues(flag)?.map((value) => (awaited === undefined ? `${name}=${value}` : value));
  return found?.filter((candidate) => candidate.startsWith(typed));
}

function findFlag({ flags }: Manual, word: string): Flag<unknown> | undefined {
  const typed = word.replace(/^--?/, "");
  return Object.entries(mergeFlagGroups(flags)).find(([name, { short, formerNames = [], alias }]) =>
    [name, short, ...formerNames, alias].includes(typed),
  )?.[1];
}

function listFlagValues({ choices, type, placeholder }: Flag<unknown>): readonly string[] | undefined {
  if (choices !== undefined) return choices;
  if (type === "bool") return ["true", "false"];
  return /FILE|DIR|PROGRAM|TEXT/.test(placeholder) ? undefined : [];
}

function listWords(
  { subcommands, flags, argumentWords }: Manual,
  typed: string,
  hasArgument: boolean,
): readonly string[] | undefined {
  if (!typed.startsWith("-")) {
    if (subcommands !== undefined)
      return Object.entries(subcommands).map(([name, { summary }]) => `${name}\t${summary}`);
    if (argumentWords?.length !== 0) return hasArgument && argumentWords !== undefined ? [] : argumentWords;
  }
  const shown = Object.entries(mergeFlagGroups(flags)).filter(([, { isHidden }]) => isHidden !== true);
  return [...shown.map(([name, { help }]) => `--${name}\t${help}`), "--help\tprint the help"];
}
