/** docs/flags.md is the table of flags for people: both say the same. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { variableName } from "../../../src/lib/flags/flags.ts";
import { FILE_KEYS } from "../../../src/node/config/node-file.ts";
import type { NodeFlag } from "../../../src/node/config/node-flag.ts";
import { NODE_FLAGS } from "../../../src/node/config/node-flags.ts";

const STANDINGS: Readonly<Record<NodeFlag<unknown>["standing"], string>> = {
  does: "as etcd",
  idle: "no effect",
  refused: "refused",
  old: "ignored",
  own: "ours",
};

const code = (text: string): string => (text === "" ? "–" : `\`${text}\``);

/** The row of a flag, as the document has it between one blank and the next. */
function row(name: string, flag: NodeFlag<unknown>): string {
  const cells = [
    `\`--${name}\``,
    code(flag.standing === "old" ? "" : variableName(name, "ETCD_")),
    code(FILE_KEYS.get(name) ?? ""),
    code(flag.shown),
    STANDINGS[flag.standing],
    [flag.help, flag.note].filter((text) => text !== "").join("; "),
  ];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
}

const squeezed = (line: string): string => line.replaceAll(/\s+/g, " ");

test("docs/flags.md has exactly the flags there are, with their variables, keys, defaults and standing", () => {
  const document = readFileSync(join(import.meta.dirname, "../../../docs/flags.md"), "utf8");
  const written = document
    .split("\n")
    .filter((line) => line.startsWith("| `--"))
    .map(squeezed);
  const rows = Object.values(NODE_FLAGS).flatMap((table) =>
    Object.entries(table).map(([name, flag]) => squeezed(row(name, flag))),
  );
  expect(written).toEqual(rows);
});

test("all of etcd's flags are there", () => {
  const names = Object.values(NODE_FLAGS).flatMap((table) => Object.keys(table));
  // 112 of 3.5.16, 4 that only 3.4.23 has, 15 that both ignore, 13 of 3.6; and one that etcd does not know.
  expect(names).toHaveLength(145);
  expect(new Set(names).size).toBe(names.length);
  const old = Object.values(NODE_FLAGS)
    .flatMap((table) => Object.values(table))
    .filter(({ standing }) => standing === "old");
  expect(old).toHaveLength(15);
});
