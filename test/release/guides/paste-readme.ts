/**
 * Pastes the README's blocks in order, as a newcomer would. No command is retried, so a block that does not wait for its
 * members fails. A block that cannot run here says why after its language.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import { expect } from "vitest";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import type { Lab, Place } from "#test/support/lab/lab.ts";
import { Print } from "#test/support/lab/print.ts";
import { LONG_WAIT_TIMEOUT_MS, type Program } from "#test/support/lab/program.ts";
import { Shell } from "#test/support/lab/shell.ts";

export const ROOT = join(import.meta.dirname, "../../..");
export const README = readFileSync(join(ROOT, "README.md"), "utf8");
export const TUTORIAL = readFileSync(join(ROOT, "docs/start/tutorial.md"), "utf8");
export const readmeTools = requireBoth(findProgram("dig"), findProgram("script"));

/** A block of commands, and the block of output that follows it. */
const STEP = /^```sh\n([^]*?)^```\n(?:\n```text\n([^]*?)^```)?/gm;

const CTRL_C = "\x03";

/** The PATH without the Node that npm scripts use, and without quorate. */
export const NEWCOMERS_PATH = (process.env["PATH"] ?? "")
  .split(delimiter)
  .filter((folder) => !folder.includes("node_modules") && !folder.startsWith(ROOT))
  .join(delimiter);

interface Reader {
  readonly folder: string;
  readonly place: Place;
  /** An installed quorate, which replaces the commands of a clone. */
  readonly installed?: string;
  /** A command that starts the service in the background, and replaces `npm start`. */
  readonly startService?: string;
}

export async function pasteReadme(lab: Lab, reader: Reader): Promise<void> {
  const { folder, place, installed, startService } = reader;
  const steps = [...README.matchAll(STEP)].map(([, commands = "", output = ""]) => ({ commands, output }));
  expect(steps).toHaveLength(README.split(/^```(?:sh|bash|console)(?! not typed: .)/m).length - 1);

  const env = { PATH: NEWCOMERS_PATH, npm_config_prefer_offline: "true" };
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
  const freeFirstTerminal = async (): Promise<void> => {
    if (running === undefined) return;
    writeFileSync(keys, CTRL_C);
    await running.waitForExit();
  };
  const runInFirstTerminal = async (script: string, subcommand: string): Promise<string> => {
    await freeFirstTerminal();
    const command = installed === undefined ? script : `${installed} ${subcommand}`;
    const terminal = `cd '${folder}' && exec script -qec 'exec ${command}' /dev/null <>'${keys}'`;
    running = lab.start(script, "sh", ["-c", terminal], { env, place, patienceMs: LONG_WAIT_TIMEOUT_MS });
    await running.waitForOutput(/Press Ctrl-C to stop the cluster|curl '.*'/);
    return stripVTControlCharacters(running.output).replaceAll("\r", "");
  };
  // The tutorial shows the output of `npm start`, but its own test runs the service without a terminal.
  const [, banner = "missing"] = /^```text\n([^]*?)^```/m.exec(TUTORIAL) ?? [];

  const shell = new Shell(lab, place, env);
  await shell.run(`cd '${folder}'`);
  for (const { commands, output } of steps) {
    if (commands === "npm run up\n")
      expectOutput(await runInFirstTerminal("npm run up", "up"), `…${output.trim()}…`, commands);
    else if (commands === "npm start\n" && startService !== undefined) {
      await freeFirstTerminal();
      expectOutput(await shell.run(`${startService} || echo failed with $?`), "", startService);
    } else if (commands === "npm start\n")
      expectOutput(await runInFirstTerminal("npm start", "serve"), `…${banner}`, commands);
    else {
      const typed = commands.replaceAll("bin/quorate", (inClone) => installed ?? inClone);
      expectOutput(await shell.run(`{ ${typed}} < /dev/null || echo failed with $?`), output, commands);
    }
  }
}
