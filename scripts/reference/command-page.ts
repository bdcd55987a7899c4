/** Builds the reference page of a command that uses quorate's own flag syntax, as a list of Markdown blocks. */
import type { Command } from "#cli/support/command.ts";
import { must } from "#lib/assert.ts";
import { flagsOf, QUORATE_PREFIX, variableName } from "#lib/flags/flags.ts";
import { codeBlock, flagTable, prose, sentence, unindent } from "./markdown.ts";

export function commandPage(command: Command): string[] {
  const { flags, subcommands } = command;
  const sections =
    subcommands?.flatMap((each) => [...helpBlocks(each, "##"), flagTable(flagsOf(each.flags))]) ??
    Object.entries(flags).flatMap(([title, group]) => [`## ${title}`, flagTable(group)]);
  return [...helpBlocks(command, "#"), variablesBlock(command), ...sections];
}

/** A help text begins with `NAME: SUMMARY`. Its usage and its indented paragraphs become code blocks. */
function helpBlocks({ help }: Command, heading: string): string[] {
  const [first = "", ...paragraphs] = must(help, () => "the command has no help text")
    .trim()
    .split("\n\n");
  const [name, summary = ""] = first.split(/: (.*)/);
  return [
    `${heading} ${name}`,
    sentence(summary),
    ...paragraphs.map((text) =>
      /^(?:Usage:| )/.test(text) ? codeBlock(unindent(text.replace("Usage:", ""))) : prose(text),
    ),
  ];
}

function variablesBlock({ flags }: Command): string {
  const [example = ""] = Object.keys(flagsOf(flags));
  return prose(
    `A flag overrides its environment variable: --${example} is ${variableName(example, QUORATE_PREFIX)}.`,
  );
}
