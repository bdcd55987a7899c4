/** Checks how the typist repeats commands. Each command here prints the next line of a file. */
import { expect, test } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { HERE, openLab } from "#test/support/lab/lab.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { typeStrictly } from "#test/support/lab/typist.ts";

test.for([
  [
    "a write that timed out is done if its repetition is refused",
    "request timed out,already exists,created",
    "created",
  ],
  ["a refusal without a timeout is repeated", "already exists,created,unused", "unused"],
] as const)("%s", async ([, outputs, left], context) => {
  const [lab] = openLab(context, findProgram("sed"));
  const shell = new Shell(lab, HERE, {});
  await shell.run(`echo '${outputs}' | tr , '\\n' > outputs`);
  expect(
    await typeStrictly(shell, "```console\n$ head -1 outputs; sed -i 1d outputs\ncreated\n```"),
  ).toBeUndefined();
  expect(await shell.run("cat outputs")).toBe(left);
});
