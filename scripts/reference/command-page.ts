/** Builds the reference page of a command that uses quorate's own flag syntax, as a list of Markdown blocks. */

import { AGENT_FLAGS } from "#agent/cli/support/open-agents.ts";
import { formatCommandLists, type Manual, type ManualEntry } from "#cli/support/manual.ts";
import { SERVICE_FLAGS } from "#cli/support/service-flags.ts";
import { type FlagTable, listFlagVariables, mergeFlagGroups } from "#lib/flags/flags.ts";
import { code, codeBlock, flagTable, prose, toSentence, unindent } from "./markdown.ts";

/** Many commands take these flags, so one page describes them, and the commands' pages only name them. */
const COMMON_FLAGS: FlagTable = {
  ...mergeFlagGroups(AGENT_FLAGS),
  ...mergeFlagGroups(SERVICE_FLAGS),
};

/** Lists the commands in the groups that `quorate --help` shows. */
export function buildCommandIndex(commands: Readonly<Record<string, ManualEntry>>): string[] {
  const groups = Map.groupBy(Object.entries(commands), ([, { group }]) => group);
  return [
    "# Commands",
    "Each page has the same text as `quorate COMMAND --help`.",
    ...[...groups].flatMap(([title, entries]) => [
      `## ${title}`,
      entries.map(([name, { summary }]) => `- [quorate ${name}](${name}.md): ${prose(summary)}`).join("\n"),
    ]),
    "## All commands",
    "- [Common flags](common-flags.md)\n- [Exit codes and signals](exit-codes.md)",
  ];
}

export function buildCommonFlagsPage(): string[] {
  return [
    "# Common flags",
    "These flags tell a command how to reach a cluster or a discovery service. Each command's page lists the ones that it takes. You only need the `--peer-` flags if the members have their own peer CA.",
    flagTable(COMMON_FLAGS),
    "You can also set these and a command's other flags with environment variables, such as `QUORATE_SECRET_FILE` for `--secret-file`. The flag takes precedence, and an empty variable is ignored, except for `--data-dir`, `--new-key`, `--client-crl-file` and `--listen-dns` of `quorate serve`. Some flags that come from etcd or etcdctl use those programs' variables, such as `ETCD_NAME` or `ETCDCTL_ENDPOINTS`.",
  ];
}

export async function buildCommandPage(command: Manual): Promise<string[]> {
  const subcommands = await Promise.all(Object.values(command.subcommands ?? {}).map(({ load }) => load()));
  const commands = [command, ...subcommands];
  const isRepeated = command.examples.every((line) =>
    subcommands.some((each) => each.examples.includes(line)),
  );
  return [
    ...buildHelpBlocks({ ...command, examples: isRepeated ? [] : command.examples }, "#"),
    // A page that links to the common flags leaves the variables to that page.
    ...(commands.some((each) => listCommonFlags(each).length > 0) ? [] : buildVariablesBlock(commands)),
    ...listCommonFlags(command),
    ...Object.entries(command.flags).flatMap(([title, group]) =>
      describeOwnFlags(group).map((block) => `## ${title}\n\n${block}`),
    ),
    ...subcommands.flatMap((each) => [
      ...buildHelpBlocks(each, "##"),
      ...describeOwnFlags(mergeFlagGroups(each.flags)),
      ...listCommonFlags(each),
    ]),
  ];
}

function describeOwnFlags(flags: FlagTable): string[] {
  const own = Object.entries(flags).filter(([name, flag]) => COMMON_FLAGS[name] !== flag);
  return own.length === 0 ? [] : [flagTable(Object.fromEntries(own))];
}

function listCommonFlags({ flags }: Manual): string[] {
  const names = Object.entries(mergeFlagGroups(flags))
    .filter(([name, flag]) => COMMON_FLAGS[name] === flag)
    .map(([name]) => code(`--${name}`));
  return names.length === 0 ? [] : [`[Common flags](common-flags.md): ${names.join(", ")}`];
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
    ...(command.examples.length === 0 ? [] : ["Examples:", codeBlock(command.examples.join("\n"))]),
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
