/** Imports point downwards only (docs/internals/architecture.md): a module may import itself and the modules below it. */
import { globSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { expect, test } from "vitest";
import { findMatchingLines, tracked } from "./support/files.ts";
import { listImports } from "./support/list-imports.ts";

const FOLDER_FILES_MAX = 30;

const root = join(import.meta.dirname, "../../../src");

/** The modules of a folder from top to bottom, `.` for its own files unless a row names them. A module imports from lower rows only. */
const ROWS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  ".": [
    ["."],
    ["cli"],
    ["tools"],
    ["agent"],
    ["discovery", "node"],
    ["etcd"],
    ["client", "raft"],
    ["wire"],
    ["lib"],
  ],
  cli: [["."], ["commands"], ["support"]],
  tools: [["doctor", "up"], ["ctl"], ["."]],
  agent: [
    ["."],
    ["recovery", "upkeep"],
    ["membership"],
    ["local-machine.ts"],
    ["backup"],
    ["api"],
    ["tls"],
    ["agent-context.ts"],
    ["token"],
    ["member"],
    ["abort.ts"],
    ["machine.ts"],
    ["rules"],
  ],
  discovery: [
    ["."],
    ["http", "v3", "dns", "acme"],
    ["service"],
    ["registry"],
    ["config"],
    ["access"],
    ["rules"],
  ],
  client: [["."], ["signed", "v2", "v3"], ["http", "registration"]],
  node: [["."], ["proxy"], ["member"], ["api"], ["bootstrap", "peer", "replica"]],
  etcd: [["data-dir"], ["cluster"], ["state"], ["storage"], ["bbolt", "config", "members", "snap", "wal"]],
  "etcd/state": [["."], ["auth", "lease", "mvcc", "v2store"]],
  wire: [
    ["discovery", "signed"],
    ["etcd"],
    ["server", "client"],
    ["grpc"],
    ["pki", "proto", "web"],
    ["health"],
  ],
};

/** Modules that may import only some of the modules below them. */
const ONLY: Readonly<Record<string, RegExp>> = {
  agent: /^(?!discovery\/)/,
  discovery: /^(?:discovery|wire|lib)\//,
  raft: /^(?:raft|wire\/proto|lib)\//,
};

/** The module of `folder` that contains a file. */
function getModule(folder: string, file: string): string {
  const [first = "", ...rest] = relative(folder, file).split("/");
  const isNamed = ROWS[folder]?.some((row) => row.includes(first)) === true;
  return rest.length === 0 && !isNamed ? "." : first;
}

/** The deepest folder that contains both files. */
function findCommonFolder(a: string, b: string): string {
  let folder = dirname(a);
  while (relative(folder, b).startsWith("..")) folder = dirname(folder);
  return folder;
}

function findViolations(file: string, source: string): string[] {
  return listImports(join("src", file), source)
    .map((target) => relative("src", target))
    .filter((target) => {
      // etcd and the node differ only in agent/member.
      if (/^agent\/(?!member\/)/.test(file) && target.startsWith("node/")) return true;
      if (ONLY[getModule(".", file)]?.test(target) === false) return true;
      const folder = findCommonFolder(file, target);
      const rows = ROWS[folder];
      if (rows === undefined) return false;
      const [from, to] = [file, target].map((one) =>
        rows.findIndex((row) => row.includes(getModule(folder, one))),
      );
      return (
        from === undefined ||
        to === undefined ||
        (getModule(folder, file) !== getModule(folder, target) && to <= from)
      );
    })
    .map(
      (target) =>
        `${file} imports ${target}, which is not among the modules below it; move the shared code to a lower module`,
    );
}

const files = globSync("**/*.ts", { cwd: root });

test("every folder of src has a row in the import order", () => {
  const modules = Object.entries(ROWS).flatMap(([folder, rows]) =>
    files
      .filter((file) => folder === "." || file.startsWith(`${folder}/`))
      .map((file) => getModule(folder, file))
      .filter((name) => !rows.some((row) => row.includes(name))),
  );
  expect(modules).toEqual([]);
});

test("source files import only from the modules below them", () => {
  expect(files.flatMap((file) => findViolations(file, readFileSync(join(root, file), "utf8")))).toEqual([]);
});

test.for([
  ["lib/x.ts", "#discovery/rules/cluster.ts"],
  ["discovery/x.ts", "#node/start.ts"],
  ["agent/recovery/x.ts", "#node/start.ts"],
  ["node/x.ts", "#agent/agent.ts"],
  ["discovery/x.ts", "#client/x.ts"],
  ["discovery/dns/x.ts", "../http/app.ts"],
  ["discovery/rules/x.ts", "../registry/store.ts"],
  ["raft/x.ts", "#wire/server/listener.ts"],
])("the check rejects an import from %s of %s", ([file = "", target]) => {
  expect(findViolations(file, `import { a } from "${target}";`)).toHaveLength(1);
  expect(findViolations(file, `await import("${target}");`)).toHaveLength(1);
});

test("imports that climb two folders use an alias such as #lib/", () => {
  const code = tracked.filter((file) => file.endsWith(".ts"));
  expect(findMatchingLines(code, /(?:from |import\(?) ?"\.\.\/\.\.\//)).toEqual([]);
});

test(`no folder has more than ${FOLDER_FILES_MAX} TypeScript files`, () => {
  const folders = Map.groupBy(
    tracked.filter((file) => file.endsWith(".ts")),
    dirname,
  );
  expect([...folders].filter(([, each]) => each.length > FOLDER_FILES_MAX).map(([name]) => name)).toEqual([]);
});
