/** Finds the candidates for shell completion. */

import type { FlagTable } from "#lib/flags/flags.ts";
import type { CommandGroup } from "../command.ts";
import { findCommand } from "./find-command.ts";

/** @param line The words after `quorate ctl`. The last one is incomplete. */
export async function candidates(
  root: CommandGroup,
  flags: FlagTable,
  line: readonly string[],
): Promise<readonly (readonly [word: string, description: string])[]> {
  const typed = line.at(-1) ?? "";
  const { entry, unknown } = findCommand(root, flags, line.slice(0, -1));
  if (unknown !== undefined) return [];
  const isGroup = "commands" in entry;
  const words = typed.startsWith("-")
    ? Object.entries({ ...flags, ...(isGroup ? {} : (await entry.load()).flags) }).map(
        ([name, { help }]) => [`--${name}`, help] as const,
      )
    : Object.entries(isGroup ? entry.commands : {}).map(([name, { summary }]) => [name, summary] as const);
  return words.filter(([word]) => word.startsWith(typed));
}
