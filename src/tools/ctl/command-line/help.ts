/** Help in etcdctl's layout: name, usage, options with their defaults, and global options. */

import type { FlagTable } from "#lib/flags/flags.ts";
import { quoted } from "#lib/go/quote.ts";
import { type Command, type CommandEntry, type CommandGroup, type Commands, examplesOf } from "../command.ts";

const GAP = 3;

export function groupHelp(name: string, group: CommandGroup, flags: FlagTable): string {
  return sections([
    ["NAME", [`${name} - ${group.summary}`]],
    ["USAGE", [`${name} <command> [flags]`]],
    ["EXAMPLES", examplesOf(name, group)],
    ["COMMANDS", columns(listed(group.commands, ""))],
    ["GLOBAL OPTIONS", columns(flagRows(flags))],
  ]);
}

export function commandHelp(name: string, entry: CommandEntry, command: Command, flags: FlagTable): string {
  const group = name.split(" ").slice(0, -1).join(" ");
  return sections([
    ["NAME", [`${name} - ${entry.summary}`]],
    ["USAGE", [`${group} ${command.usage}`]],
    ["DESCRIPTION", command.more === undefined ? [] : [command.more]],
    ["EXAMPLES", examplesOf(name, entry)],
    ["OPTIONS", columns(flagRows(command.flags))],
    ["GLOBAL OPTIONS", columns(flagRows(flags))],
  ]);
}

function listed(commands: Commands, before: string): [string, string][] {
  return Object.entries(commands).flatMap(([name, entry]) =>
    "commands" in entry
      ? listed(entry.commands, `${before}${name} `)
      : [[`${before}${name}`, entry.summary] satisfies [string, string]],
  );
}

function flagRows(flags: FlagTable): [string, string][] {
  return Object.entries(flags).map(([name, { type, short, shown, placeholder, help }]) => {
    const letter = short === undefined ? "    " : `-${short}, `;
    const value = placeholder === "TEXT" ? quoted(shown) : type === "[]string" ? `[${shown}]` : shown;
    return [`${letter}--${name}${type === "bool" ? `[=${value}]` : `=${value}`}`, help];
  });
}

function columns(rows: readonly [string, string][]): string[] {
  const width = Math.max(0, ...rows.map(([first]) => first.length)) + GAP;
  return rows.map(([first, second]) => first.padEnd(width) + second);
}

function sections(all: readonly (readonly [string, readonly string[]])[]): string {
  return all
    .filter(([, lines]) => lines.length > 0)
    .map(([title, lines]) => `${title}:\n${lines.map((line) => `  ${line}\n`).join("")}`)
    .join("\n");
}
