/** Builds the reference page of `quorate node`, as a list of Markdown blocks. */

import { node } from "#cli/commands/node.ts";
import { FEATURE_GATES } from "#etcd-core/config/feature-gates.ts";
import { FILE_KEYS } from "#etcd-core/config/node-file.ts";
import { NODE_FLAGS } from "#etcd-core/config/node-flags.ts";
import { buildNodeHelpGroups } from "#etcd-core/config/node-help.ts";
import { buildHelpBlocks } from "./command-page.ts";
import { code, flagTable, prose, table } from "./markdown.ts";

const INTRODUCTION = `- Each flag has an environment variable: --data-dir is ETCD_DATA_DIR. Giving them different values is an error.
- A listen URL may have [a host name](../reference/compatibility.md#commands-from-older-guides) instead of an IP address.
- Turn a boolean flag off with an equals sign: --pre-vote=false. Write durations as '100ms', '5s' or '1h30m'.
- Separate list items with commas. If you repeat a flag, only the last value is used, except with --feature-gates.
- A member that has data keeps its cluster and peer URLs, regardless of the bootstrap and discovery flags.
- The flags that etcd lacks also have a 'QUORATE_' variable, such as 'QUORATE_NAME_SERVER'. It applies if nothing else sets the flag.`;

const FILE = `## Configuration file

With --config-file, the node reads a YAML or JSON file and ignores other flags and ETCD_ variables.
Write durations in nanoseconds, and URL lists as one comma-separated string.
Use arrays for 'log-outputs', 'cipher-suites' and allowed certificate names.

A key has the name of its flag, except for these. A dot marks a nested key.`;

export function buildNodePage(): string[] {
  const isObsolete = new Map(
    Object.entries(NODE_FLAGS).map(([name, { support }]) => [name, support === "obsolete"]),
  );
  const groups = Object.entries(buildNodeHelpGroups()).flatMap(([title, flags]) => {
    const obsolete = Object.keys(flags).filter((name) => isObsolete.get(name));
    const described = Object.entries(flags).filter(
      ([name, { help }]) => !isObsolete.get(name) && !isFormerName(name, help),
    );
    const list =
      obsolete.length === 0
        ? []
        : [`etcd also ignores these:\n\n${obsolete.map((name) => code(`--${name}`)).join(", ")}`];
    const former = Object.entries(flags).filter(([name, { help }]) => isFormerName(name, help));
    if (former.length > 0)
      list.push(
        `These mean the same as without \`experimental-\`: ${former.map(([name]) => code(`--${name}`)).join(", ")}`,
      );
    return [`## ${title}`, flagTable(Object.fromEntries(described)), ...list];
  });
  const keys = Object.keys(NODE_FLAGS)
    .filter((name) => !isObsolete.get(name) && FILE_KEYS.get(name) !== name)
    .map((name) => {
      const key = FILE_KEYS.get(name);
      return [code(`--${name}`), key === undefined ? "not available" : code(key.replaceAll(": ", "."))];
    });
  const gates = Object.entries(FEATURE_GATES).map(([name, { help, stage, isOn = false, noEffect }]) => [
    code(name),
    stage.toLowerCase(),
    code(String(isOn)),
    noEffect === undefined ? help : `${help}. No effect: ${noEffect}`,
  ]);
  return [
    ...buildHelpBlocks(node, "#"),
    prose(INTRODUCTION),
    ...groups,
    "## Feature gates",
    table(["Gate", "Stage", "Default", "Description"], gates),
    prose(FILE),
    table(["Flag", "Key"], keys),
  ];
}

function isFormerName(name: string, help: string): boolean {
  return help.startsWith(`former name of --${name.replace("experimental-", "")}`);
}
