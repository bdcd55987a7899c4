/** Builds the reference page of a command that uses quorate's own flag syntax, as a list of Markdown blocks. */
import { formatCommandLists, type Manual } from "#cli/support/manual.ts";
import { listFlagVariables, mergeFlagGroups } from "#lib/flags/flags.ts";
import { codeBlock, flagTable, prose, toSentence, unindent } from "./markdown.ts";

export async function buildCommandPage(command: Manual): Promise<string[]> {
  const subcommands = await Promise.all(Object.values(command.subcommands ?? {}).map(({ load }) => load()));
  return [
    ...buildHelpBlocks(command, "#"),
    ...buildVariablesBlock([command, ...subcommands]),
    ...Object.entries(command.flags).flatMap(([title, group]) => [`## ${title}`, flagTable(group)]),
    ...subcommands.flatMap((each) => [
      ...buildHelpBlocks(each, "##"),
      flagTable(mergeFlagGroups(each.flags)),
    ]),
  ];
}

/**
 * Converts a help text, which begins with `NAME: SUMMARY`, to Markdown. Its usage and its indented paragraphs become
 * code blocks.
 */
export function buildHelpBlocks(command: Manual, heading: string): string[] {
  const [first = "", ...paragraphs] = command.help.trim().split("\n\n");
  const [name, summary = ""] = first.split(/: (.*)/);
  return [
    `${heading} ${name}`,
    toSentence(summary),
    ...paragraphs.map((text) =>
      /^(?:Usage:| )/.test(text) ? codeBlock(unindent(text.replace("Usage:", ""))) : prose(text),
    ),
    ...formatCommandLists(command).flatMap(([title, text]) => [`${title}:`, codeBlock(unindent(text))]),
    "Examples:",
    codeBlock(command.examples.join("\n")),
  ];
}

function buildVariablesBlock(commands: readonly Manual[]): string[] {
  return commands
    .flatMap(({ flags }) => Object.entries(mergeFlagGroups(flags)))
    .flatMap(([name, flag]) => listFlagVariables(name, flag).map((variable) => `${variable} for --${name}`))
    .slice(0, 1)
    .map((example) =>
      prose(
        `You can also set a flag with an environment variable, such as ${example}. The flag takes precedence.`,
      ),
    );
}
