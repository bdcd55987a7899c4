import { expect, test } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { HERE, openLab } from "#test/support/lab/lab.ts";
import { Shell } from "#test/support/lab/shell.ts";

test("a command that ends the shell fails, and so does the next one", async (context) => {
  const [lab] = openLab(context, findProgram("bash"));
  const shell = new Shell(lab, HERE, {});
  // The job keeps the shell's output open.
  await shell.run("sleep 600 &");
  await expect(shell.run("kill -9 $$")).rejects.toThrow("the shell ended with SIGKILL during: kill -9 $$");
  await expect(shell.run("true")).rejects.toThrow("the shell ended with SIGKILL during: true");
});
