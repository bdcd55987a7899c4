/** Builds the reference page of `quorate ctl`, as a list of Markdown blocks. */
import { type Commands, listExamples } from "#cli/ctl/command.ts";
import { CTL_COMMANDS, CTL_ROOT } from "#cli/ctl/commands.ts";
import { GLOBAL_FLAGS } from "#cli/ctl/global-flags.ts";
import { code, codeBlock, flagTable, prose, toSentence, unindent } from "./markdown.ts";

const GLOBAL_FLAGS_INTRODUCTION = `## Global flags

You can also set a global flag with an environment variable, such as \`ETCDCTL_ENDPOINTS\` for \`--endpoints\`. The flag takes precedence.`;

export async function buildCtlPage(): Promise<string[]> {
  return [
    "# quorate ctl",
    toSentence(CTL_ROOT.summary),
    codeBlock("quorate ctl COMMAND [FLAGS]"),
    "The commands use the v3 API. See also the [introduction](../bootstrap/clients.md#connect-with-etcdctl-or-quorate-ctl), and the [spellings of etcdctl 2](../reference/compatibility.md#commands-from-older-guides) that also work.",
    "Examples:",
    codeBlock(listExamples("quorate ctl", CTL_ROOT).join("\n")),
    GLOBAL_FLAGS_INTRODUCTION,
    flagTable(GLOBAL_FLAGS),
    ...(await buildCommandBlocks(CTL_COMMANDS)),
  ];
}

async function buildCommandBlocks(commands: Commands, group = ""): Promise<string[]> {
  const blocks: string[] = [];
  for (const [name, entry] of Object.entries(commands)) {
    if (group === "") blocks.push(`## ${name}`);
    if ("commands" in entry) {
      blocks.push(...(await buildCommandBlocks(entry.commands, `${group}${name} `)));
      continue;
    }
    const { usage, more = "", flags } = await entry.load();
    blocks.push(
      `**${code(group + usage)}**: ${toSentence(entry.summary)}\n${prose(unindent(more))}`.trimEnd(),
    );
    if (entry.examples.length > 0)
      blocks.push(codeBlock(listExamples(`quorate ctl ${group}${name}`, entry).join("\n")));
    if (Object.keys(flags).length > 0) blocks.push(flagTable(flags));
  }
  return blocks;
}
