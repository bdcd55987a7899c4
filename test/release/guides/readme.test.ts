/** The README's commands work for a newcomer who has a fresh clone of the last commit. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { HERE, openLab } from "#test/support/lab/lab.ts";
import { extractCommands } from "#test/support/lab/typed.ts";
import { pasteReadme, README, ROOT, readmeTools, TUTORIAL } from "./paste-readme.ts";

test("the README works when it is pasted from top to bottom in a fresh clone", async (context) => {
  const [lab] = openLab(context, readmeTools);
  const folder = join(lab.dir, "quorate");
  await lab.ok("git", ["clone", "--quiet", ROOT, folder]);
  await pasteReadme(lab, { folder, place: HERE });
  expect(await lab.ok("git", ["-C", folder, "status", "--short"])).toBe("");
});

// Only an interactive zsh expands `!`, so a script that runs well can still fail when it is pasted.
test("an interactive zsh accepts every command of the README and the tutorial", async (context) => {
  const [lab, zsh] = openLab(context, findProgram("zsh"));
  const blocks = [
    ...Array.from(README.matchAll(/^```sh.*\n([^]*?)^```/gm), ([, commands]) => commands),
    ...extractCommands(TUTORIAL).map(({ command }) => command),
  ];
  const definitions = blocks.map((commands) => `block() {\n${commands}\n}\n`);
  writeFileSync(join(lab.dir, "keys"), `${definitions.join("")}echo accepted\n`);
  expect(await lab.ok("sh", ["-c", `PS1= PS2= ${zsh} -fi +o prompt_sp +o prompt_cr < keys 2>&1`])).toBe(
    "accepted",
  );
});
