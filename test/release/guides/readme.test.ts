/**
 * Pastes the README's blocks in order into a fresh clone of the last commit, as a newcomer would. No command is retried,
 * so a block that does not wait for its members fails. A block that cannot run here says why after its language.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { expect, test } from "vitest";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { HERE, openLab } from "#test/support/lab/lab.ts";
import { Print } from "#test/support/lab/print.ts";
import { LONG_WAIT_TIMEOUT_MS, type Program } from "#test/support/lab/program.ts";
import { Shell } from "#test/support/lab/shell.ts";
import { extractCommands } from "#test/support/lab/typed.ts";

const ROOT = join(import.meta.dirname, "../../..");
const README = readFileSync(join(ROOT, "README.md"), "utf8");
const TUTORIAL = readFileSync(join(ROOT, "docs/start/tutorial.md"), "utf8");
/** A block of commands, and the block of output that follows it. */
const STEP = /^```sh\n([^]*?)^```\n(?:\n```text\n([^]*?)^```)?/gm;

const CTRL_C = "\x03";

/** The PATH without the Node that npm scripts use, and without quorate. */
const NEWCOMERS_PATH = (process.env["PATH"] ?? "")
  .split(delimiter)
  .filter((folder) => !folder.includes("node_modules") && !folder.startsWith(ROOT));

test("the README works when it is pasted from top to bottom in a fresh clone", async (context) => {
  const [lab] = openLab(context, requireBoth(findProgram("dig"), findProgram("script")));
  const steps = [...README.matchAll(STEP)].map(([, commands = "", output = ""]) => ({ commands, output }));
  expect(steps).toHaveLength(README.split(/^```(?:sh|bash|console)(?! not typed: .)/m).length - 1);

  const clone = join(lab.dir, "quorate");
  await lab.ok("git", ["clone", "--quiet", ROOT, clone]);
  const env = { PATH: NEWCOMERS_PATH.join(delimiter), npm_config_prefer_offline: "true" };
  const print = new Print();
  const expectOutput = (printed: string, shown: string, commands: string): void =>
    expect({ commands, output: print.matches(printed, shown) ? shown : printed }).toEqual({
      commands,
      output: shown,
    });

  // The pipe acts as the first terminal's keyboard, and never reaches its end.
  const keys = join(lab.dir, "keys");
  await lab.ok("mkfifo", [keys]);
  let running: Program | undefined;
  const runInFirstTerminal = async (command: string): Promise<string> => {
    if (running !== undefined) {
      writeFileSync(keys, CTRL_C);
      await running.waitForExit();
    }
    const terminal = `cd '${clone}' && exec script -qec 'exec ${command}' /dev/null <>'${keys}'`;
    running = lab.start(command, "sh", ["-c", terminal], { env, patienceMs: LONG_WAIT_TIMEOUT_MS });
    await running.waitForOutput(/Press Ctrl-C to stop the cluster|curl '.*'/);
    return stripVTControlCharacters(running.output).replaceAll("\r", "");
  };
  // The tutorial shows the output of `npm start`, but its own test runs the service without a terminal.
  const [, banner = "missing"] = /^```text\n([^]*?)^```/m.exec(TUTORIAL) ?? [];

  const shell = new Shell(lab, HERE, env);
  await shell.run(`cd '${clone}'`);
  for (const { commands, output } of steps) {
    if (commands === "npm run up\n")
      expectOutput(await runInFirstTerminal("npm run up"), `…${output.trim()}…`, commands);
    else if (commands === "npm start\n")
      expectOutput(await runInFirstTerminal("npm start"), `…${banner}`, commands);
    else expectOutput(await shell.run(`{ ${commands}} < /dev/null || echo failed with $?`), output, commands);
  }
  expect(await shell.run("git status --short")).toBe("");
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
