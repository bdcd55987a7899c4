/** Imports point downwards only (docs/internals/architecture.md): a module may import itself and the modules below it. */
import { globSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { expect, test } from "vitest";
import { importsOf } from "../support/imports-file.ts";

const root = join(import.meta.dirname, "../../src");

/** The modules of a folder from top to bottom, `.` for its own files. A module imports from lower rows only. */
const ROWS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  ".": [["."], ["cli"], ["tools"], ["discovery", "node"], ["wire"], ["lib"]],
  tools: [
    ["doctor", "up"],
    ["ctl", "join", "proxy"],
  ],
  node: [
    ["join"],
    ["member"],
    ["api"],
    ["bootstrap", "peer", "replica"],
    ["membership"],
    ["state"],
    ["storage"],
    ["raft", "config"],
  ],
  "node/state": [["."], ["auth", "lease", "mvcc", "v2store"]],
  "node/storage": [["backend"], ["bbolt", "snap", "wal"]],
  wire: [["report"], ["etcd"], ["net"], ["grpc"], ["pki", "proto", "web"]],
};

/** The module of `folder` that contains a file. */
function moduleIn(folder: string, file: string): string {
  const [first = "", ...rest] = relative(folder, file).split("/");
  return rest.length === 0 ? "." : first;
}

/** The deepest folder that contains both files. */
function commonOf(a: string, b: string): string {
  let folder = dirname(a);
  while (relative(folder, b).startsWith("..")) folder = dirname(folder);
  return folder;
}

function violations(file: string, source: string): string[] {
  return importsOf(join("src", file), source)
    .map((target) => relative("src", target))
    .filter((target) => {
      const folder = commonOf(file, target);
      const rows = ROWS[folder];
      if (rows === undefined) return false;
      const [from, to] = [file, target].map((one) =>
        rows.findIndex((row) => row.includes(moduleIn(folder, one))),
      );
      return (
        from === undefined ||
        to === undefined ||
        (moduleIn(folder, file) !== moduleIn(folder, target) && to <= from)
      );
    })
    .map(
      (target) =>
        `${file} imports ${target}, which is beside or above it; move the shared code to a lower module`,
    );
}

const files = globSync("**/*.ts", { cwd: root });

test("every module has its place in the order", () => {
  const modules = Object.entries(ROWS).flatMap(([folder, rows]) =>
    files
      .filter((file) => folder === "." || file.startsWith(`${folder}/`))
      .map((file) => moduleIn(folder, file))
      .filter((name) => !rows.some((row) => row.includes(name))),
  );
  expect(modules).toEqual([]);
});

test("imports go one way", () => {
  expect(files.flatMap((file) => violations(file, readFileSync(join(root, file), "utf8")))).toEqual([]);
});

test("an import that goes the wrong way is found", () => {
  expect(violations("lib/x.ts", 'import { a } from "../discovery/cluster.ts";')).toHaveLength(1);
  expect(violations("discovery/x.ts", 'import { a } from "../node/raft/raft.ts";')).toHaveLength(1);
  expect(violations("discovery/dns/x.ts", 'const m = await import("../../cli/run.ts");')).toHaveLength(1);
  expect(violations("raft/x.ts", 'import { a } from "../state/quota.ts";')).toHaveLength(1);
  expect(violations("discovery/http/x.ts", 'import { a } from "../../lib/errors.ts";')).toEqual([]);
});
