/** Checks which of a document's commands are repeated. The command in these tests prints the next line of a file. */
import { expect, type TestContext, test } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { HERE, openLab } from "#test/support/lab/lab.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { extractCommands } from "#test/support/lab/typed.ts";
import { type Mismatch, typeStrictly } from "#test/support/lab/typist.ts";

async function type(context: TestContext, comment: string): Promise<Mismatch | undefined> {
  const [lab] = openLab(context, findProgram("sed"));
  const shell = new Shell(lab, HERE, {});
  await shell.run("printf '%s\\n' starting ready > outputs");
  return typeStrictly(shell, `\`\`\`console\n$ head -1 outputs; sed -i 1d outputs${comment}\nready\n\`\`\``);
}

test("a command of a document runs once", async (context) => {
  expect(await type(context, "")).toMatchObject({ expected: "ready", printed: "starting" });
});

test("a command that waits for a state is repeated until it prints the documented output", async (context) => {
  expect(await type(context, "   # repeat until ready")).toBeUndefined();
});

test("a document cannot ask for a write to be repeated", () => {
  expect(() => extractCommands("```console\n$ etcdctl put a b   # repeat until ready\nOK\n```")).toThrow(
    "only a read",
  );
});
