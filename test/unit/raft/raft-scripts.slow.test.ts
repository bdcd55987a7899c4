import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { requireFound } from "#test/support/lab/binaries.ts";
import { OWN_SCRIPTS, referenceScripts } from "./support/script-files.ts";

const ROOT = join(import.meta.dirname, "../../..");
const RIGHT = "simple\nv1\n----\nvoters=(1)\n1: StateProbe match=0 next=1\n";

let folder = "";
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "raft-scripts-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

/** Returns the output and exit code of `node scripts/raft-scripts.ts …`. */
function run(args: readonly string[], env: NodeJS.ProcessEnv = {}): { lines: string[]; code: number | null } {
  const done = spawnSync(process.execPath, ["scripts/raft-scripts.ts", ...args], {
    cwd: ROOT,
    encoding: "utf8",
    env: { ...process.env, ...env },
  });
  return { lines: `${done.stdout}${done.stderr}`.trimEnd().split("\n"), code: done.status };
}

test("raft-scripts runs all scripts under any folder, and prints the totals last", () => {
  cpSync(join(OWN_SCRIPTS, "quorum"), join(folder, "deep/some"), { recursive: true });
  writeFileSync(join(folder, "b.txt"), RIGHT);
  const { lines, code } = run([folder]);
  expect(lines.at(-1)).toBe("3 passed, 0 failed");
  expect(lines).toHaveLength(4);
  expect(code).toBe(0);
});

test("raft-scripts reports mismatched output and unknown commands with their positions", () => {
  writeFileSync(join(folder, "a.txt"), RIGHT.replace("next=1", "next=2"));
  writeFileSync(join(folder, "b.txt"), RIGHT);
  writeFileSync(join(folder, "c.txt"), "frobnicate\n----\n");
  const { lines, code } = run([folder]);
  expect(lines.map((line) => line.replaceAll(/\S*raft-scripts-\w+\//g, ""))).toEqual([
    "FAIL a.txt",
    "  a.txt:1: simple: output line 2",
    "    expected: 1: StateProbe match=0 next=2",
    "    printed:  1: StateProbe match=0 next=1",
    "ok   b.txt",
    "FAIL c.txt",
    "  c.txt:1: unknown command frobnicate",
    "1 passed, 2 failed",
  ]);
  expect(code).toBe(1);
});

test("TEST_REWRITE_EXPECTATIONS=true does not rewrite scripts outside our own folder", () => {
  const file = join(folder, "a.txt");
  const wrong = RIGHT.replace("next=1", "next=2");
  writeFileSync(file, wrong);
  expect(run([folder], { TEST_REWRITE_EXPECTATIONS: "true" }).lines.at(-1)).toBe("0 passed, 1 failed");
  expect(readFileSync(file, "utf8")).toBe(wrong);
});

test("raft-scripts also runs the folder in TEST_RAFT_SCRIPTS, and says so if the variable is not set", () => {
  writeFileSync(join(folder, "b.txt"), RIGHT);
  expect(run([], { TEST_RAFT_SCRIPTS: folder }).lines.at(-2)).toMatch(/^ok .*raft-scripts-\w+\/b\.txt$/);
  const without = run([], { TEST_RAFT_SCRIPTS: undefined });
  expect(without.lines[0]).toContain("left out; set TEST_RAFT_SCRIPTS");
  expect(without.code).toBe(0);
});

test("our Raft passes the scripts of etcd-io/raft", (context) => {
  const { lines, code } = run([requireFound(context, referenceScripts)]);
  expect(lines.at(-1)).toMatch(/ passed, 0 failed$/);
  expect(code).toBe(0);
});

test("raft-scripts fails on an empty or missing folder", () => {
  expect(run([folder])).toEqual({ lines: ["0 passed, 0 failed"], code: 1 });
  const absent = run([join(folder, "absent")]);
  expect(absent.lines).toContain(`raft-scripts: there is no folder ${join(folder, "absent")}`);
  expect(absent.code).toBe(1);
});
