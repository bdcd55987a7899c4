/**
 * `npm version X.Y.Z` runs this script after it has changed package.json and the lock file. The script sets the version
 * in the documents, the deployment files and their tests, and gives the changelog's unreleased section its heading.
 * A sentence about history keeps its version if it omits the patch number, as in "0.2".
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { UsageError } from "#lib/errors.ts";
import { runMain } from "./run-main.ts";

/** The results of benchmarks are left out, because they name the version that was measured. */
const MEASUREMENTS = ["docs/internals/benchmarks.md", "docs/internals/libraries.md"];
const PATHS = ["README.md", "docs", "deploy", "test/release/guides", ...MEASUREMENTS.map((it) => `:!${it}`)];
/** A whole version, and not a part of an address such as 10.0.2.0. */
const VERSION = /(?<![\d.])\d+\.\d+\.\d+(?!\.?\d)/g;

/** This script names the release from which the upgrade examples start. */
const PREVIOUS_SCRIPT = "scripts/build-previous-release.sh";

function edit(file: string, change: (text: string) => string): void {
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

await runMain("set-version", () => {
  const { npm_old_version: from, npm_new_version: to } = process.env;
  if (from === undefined || to === undefined)
    throw new UsageError("no version is given; run npm version X.Y.Z");
  if (!/^\d+\.\d+\.\d+$/.test(to))
    throw new UsageError(`invalid version "${to}"; restore package.json and the lock file, and use X.Y.Z`);

  const replacements = new Map([[from, to]]);
  if (from !== to)
    edit(PREVIOUS_SCRIPT, (text) =>
      text.replace(/^# Version (.*)\.\ncommit=.*/m, (_, previous: string) => {
        if (previous !== from) replacements.set(previous, from);
        return `# Version ${from}.\ncommit=v${from}`;
      }),
    );
  const search = [
    "grep",
    "-IlF",
    ...[...replacements.keys()].flatMap((each) => ["-e", each]),
    "--",
    ...PATHS,
  ];
  for (const file of execFileSync("git", search, { encoding: "utf8" }).trim().split("\n"))
    edit(file, (text) => text.replaceAll(VERSION, (version) => replacements.get(version) ?? version));
  edit("CHANGELOG.md", (text) => text.replace(/^## Unreleased.*/m, `## ${to}`));
  return 0;
});
