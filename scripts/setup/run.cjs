// Runs the programs that the setup needs.
"use strict";
const { spawn } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");

const ROOT = path.join(__dirname, "../..");
const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"];

/** A signal arrived while a program ran. The program has received it too, and has ended. */
class InterruptedError extends Error {
  constructor(signal) {
    super(`interrupted by ${signal}`);
    this.signal = signal;
  }
}

/** Ends the process by the signal that interrupted it, or else prints the error and exits with 1. */
function exitWithError(error) {
  if (error instanceof InterruptedError) process.kill(process.pid, error.signal);
  console.error(`quorate: ${error.message}`);
  process.exit(1);
}

/** Announces a slow step, and says when it has succeeded. */
async function step(text, work) {
  const start = Date.now();
  console.error(`quorate: ${text} ...`);
  if ((await work()) === false) return false;
  console.error(`quorate:   done in ${((Date.now() - start) / 1000).toFixed(1)} s`);
  return true;
}

/** Returns the real path of a program on the PATH, or undefined. */
function findProgram(name) {
  const folders = (process.env.PATH ?? "").split(path.delimiter);
  const file = folders.map((folder) => path.join(folder, name)).find((each) => fs.existsSync(each));
  return file && fs.realpathSync(file);
}

/**
 * Resolves to whether the program succeeded. Its output goes to stderr, to keep the command's stdout clean.
 * Signals are passed on, because a program that outlived the setup would get in the way of the next one.
 */
async function run(program, args, options = {}) {
  let received;
  const forward = (signal) => {
    received = signal;
    child.kill(signal);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, forward);
  const child = spawn(program, args, { cwd: ROOT, stdio: ["ignore", 2, 2], ...options });
  child.on("error", (error) => console.error(`quorate: cannot run ${program}: ${error.message}`));
  const code = await new Promise((resolve) => child.on("close", resolve));
  for (const signal of STOP_SIGNALS) process.off(signal, forward);
  if (received !== undefined) throw new InterruptedError(received);
  return code === 0;
}

/** Runs npm under the given Node. Its cache saves most of the time, but may be too old to know a version. */
async function runNpm(node, args, options = {}) {
  if (await runNpmOnce(node, [...args, "--prefer-offline"], options)) return true;
  console.error("quorate: trying again without npm's cache ...");
  return runNpmOnce(node, [...args, "--prefer-offline=false", "--fetch-retries=0"], options);
}

/** Uses the npm that started this script, or else the one on the PATH. */
function runNpmOnce(node, args, options) {
  const flags = [...args, "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  const cli = [process.env.npm_execpath, findProgram("npm")].find((file) => file?.endsWith("npm-cli.js"));
  if (cli === undefined) {
    const env = { ...process.env, PATH: path.dirname(node) + path.delimiter + process.env.PATH };
    return run("npm", flags, { env, shell: process.platform === "win32", ...options });
  }
  // Debian keeps npm's libraries next to npm, where only Debian's own Node looks for them.
  const env = { NODE_PATH: path.join(cli, "../../.."), ...process.env };
  return run(node, [cli, ...flags], { env, ...options });
}

module.exports = { ROOT, exitWithError, findProgram, run, runNpm, step };
