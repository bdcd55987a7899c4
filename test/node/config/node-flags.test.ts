/** docs/flags.md is the table of flags for people: both say the same. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { variableName } from "../../../src/lib/flags/flags.ts";
import { FILE_KEYS } from "../../../src/node/config/node-file.ts";
import type { NodeFlag } from "../../../src/node/config/node-flag.ts";
import { NODE_FLAG_GROUPS, NODE_FLAGS } from "../../../src/node/config/node-flags.ts";

const SUPPORT = { noEffect: "no effect", refused: "refused", obsolete: "ignored", extension: "ours" };

const code = (text: string): string => (text === "" ? "–" : `\`${text}\``);

/** The row of a flag, as the document has it between one blank and the next. */
function row(name: string, flag: NodeFlag<unknown>): string {
  const cells = [
    `\`--${name}\``,
    code(flag.support === "obsolete" ? "" : variableName(name, "ETCD_")),
    code(FILE_KEYS.get(name) ?? ""),
    code(flag.shown),
    flag.support === undefined ? "as etcd" : SUPPORT[flag.support],
    [flag.help, flag.note].filter((text) => text !== undefined).join("; "),
  ];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
}

const squeezed = (line: string): string => line.replaceAll(/\s+/g, " ");

test("docs/flags.md has exactly the flags there are, with their variables, keys, defaults and support", () => {
  const document = readFileSync(join(import.meta.dirname, "../../../docs/flags.md"), "utf8");
  const written = document
    .split("\n")
    .filter((line) => line.startsWith("| `--"))
    .map(squeezed);
  const rows = Object.entries(NODE_FLAGS).map(([name, flag]) => squeezed(row(name, flag)));
  expect(written).toEqual(rows);
});

test("all of etcd's flags are there", () => {
  const names = Object.values(NODE_FLAG_GROUPS).flatMap((table) => Object.keys(table));
  // 112 of 3.5.16, 4 that only 3.4.23 has, 15 that both ignore, 13 of 3.6; and one that etcd does not know.
  expect(names).toHaveLength(145);
  expect(new Set(names).size).toBe(names.length);
  const old = Object.values(NODE_FLAGS).filter(({ support }) => support === "obsolete");
  expect(old).toHaveLength(15);
});
