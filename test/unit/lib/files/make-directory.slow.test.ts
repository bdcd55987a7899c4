import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { makeDirectory } from "#lib/files/make-directory.ts";
import { QUORATE } from "#test/unit/cli/support/command.ts";
import { projectFiles, read } from "#test/unit/conventions/support/files.ts";

test("creates missing parents, accepts an existing directory and rejects a file", () => {
  const root = mkdtempSync(join(tmpdir(), "quorate-mkdir-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  makeDirectory(join(root, "a/b/"));
  makeDirectory(join(root, "a/b"));
  for (const name of ["a", "a/b"]) expect(statSync(join(root, name)).mode & 0o777).toBe(0o700);
  writeFileSync(join(root, "file"), "");
  expect(() => makeDirectory(join(root, "file"))).toThrow("EEXIST");
});

test.runIf(process.platform === "linux")("quorate up fails on a data directory below /proc", () => {
  const ended = spawnSync(QUORATE, ["up", "--data-dir=/proc/x"], {
    encoding: "utf8",
    timeout: 20_000,
    killSignal: "SIGKILL",
  });
  expect(ended.status).toBe(1);
  expect(ended.stderr).toContain("/proc/x");
});

test("the sources use makeDirectory instead of Node's recursive mkdir", () => {
  const sources = projectFiles.filter((file) => /^src\/.*\.ts$/.test(file));
  expect(sources.filter((file) => /mkdir(?:Sync)?\([^;]*recursive: true/.test(read(file)))).toEqual([]);
});
