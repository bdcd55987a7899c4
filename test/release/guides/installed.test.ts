/** Installed outside a clone, quorate does the README's job. These tests see the last commit, not the working tree. */
import { globSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { NEWCOMERS_PATH, pasteReadme, ROOT, readmeTools } from "./paste-readme.ts";

const OPTIONS = {
  env: { PATH: NEWCOMERS_PATH, npm_config_prefer_offline: "true", npm_config_audit: "false" },
  patienceMs: LONG_WAIT_TIMEOUT_MS,
};

test.for([
  ["a packed file", "global"],
  ["a Git URL", "global"],
  ["a Git URL", "local"],
])("the README works with an installation from %s that is %s", async ([source, scope], context) => {
  const [lab] = openLab(context, requireBoth(readmeTools, namespaces));
  const clone = join(lab.dir, "clone");
  await lab.ok("git", ["clone", "--quiet", ROOT, clone]);
  if (source === "a packed file")
    await lab.ok("npm", ["pack", clone, "--pack-destination", lab.dir], OPTIONS);
  const [spec = `git+file://${clone}`] = globSync(join(lab.dir, "*.tgz"));
  const prefix = join(lab.dir, "prefix");
  await lab.ok("npm", ["install", `--global=${scope === "global"}`, "--prefix", prefix, spec], OPTIONS);
  rmSync(clone, { recursive: true });

  const folder = join(lab.dir, "empty");
  mkdirSync(folder);
  const installed = join(prefix, scope === "global" ? "bin" : "node_modules/.bin", "quorate");
  await pasteReadme(lab, { folder, installed, place: await openNamespace(lab, { nameserver: "127.0.0.1" }) });
});
