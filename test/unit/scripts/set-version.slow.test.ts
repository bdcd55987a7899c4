import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const SCRIPT = join(import.meta.dirname, "../../../scripts/set-version.ts");

/** Goes from 0.2.0 to `version` in a repository with these files, and returns their new contents. */
function setVersion(version: string, files: Readonly<Record<string, string>>): Record<string, string> {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-version-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, file)), { recursive: true });
    writeFileSync(join(cwd, file), text);
  }
  const env = { PATH: process.env["PATH"], npm_old_version: "0.2.0", npm_new_version: version };
  const options = { cwd, env, stdio: "pipe" } as const;
  execFileSync("git", ["init"], options);
  execFileSync("git", ["add", "."], options);
  execFileSync(process.execPath, [SCRIPT], options);
  return Object.fromEntries(Object.keys(files).map((file) => [file, readFileSync(join(cwd, file), "utf8")]));
}

test("a new version replaces the old one in documents and images, but not in addresses or the history", () => {
  expect(
    setVersion("0.2.1", {
      "README.md": "This is version 0.2.0.",
      "docs/upgrade.md": "Since 0.1: from quorate_0.1.0_amd64.deb to quorate-0.2.0.tgz",
      "scripts/build-previous-release.sh": "# Version 0.1.0.\ncommit=88ac84c\n",
      "docs/internals/benchmarks.md": "0.2.0 against 0.1.0",
      "deploy/pod.yaml": "quorate:0.2.0 at 10.0.2.0/24, 0.2.0.1 and 10.2.0",
      "CHANGELOG.md": "## Unreleased (0.3.0)\n\n## 0.2.0\n",
    }),
  ).toEqual({
    "README.md": "This is version 0.2.1.",
    "docs/upgrade.md": "Since 0.1: from quorate_0.2.0_amd64.deb to quorate-0.2.1.tgz",
    "scripts/build-previous-release.sh": "# Version 0.2.0.\ncommit=v0.2.0\n",
    "docs/internals/benchmarks.md": "0.2.0 against 0.1.0",
    "deploy/pod.yaml": "quorate:0.2.1 at 10.0.2.0/24, 0.2.0.1 and 10.2.0",
    "CHANGELOG.md": "## 0.2.1\n\n## 0.2.0\n",
  });
});

test("a version that is not three numbers is rejected", () => {
  expect(() => setVersion("1.0.0-rc.1", { "README.md": "0.2.0" })).toThrow('invalid version "1.0.0-rc.1"');
});
