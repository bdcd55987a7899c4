// Runs the programs that the setup needs.
"use strict";
const { spawnSync } = require("node:child_process");
const path = require("node:path");

const ROOT = path.join(__dirname, "../..");

/** Prints the message, and exits with 1. */
function fail(message) {
  console.error(`quorate: ${message}`);
  process.exit(1);
}

/** Announces a slow step, and says when it has succeeded. `work` returns false or exits if it fails. */
function step(text, work) {
  const start = Date.now();
  console.error(`quorate: ${text} ...`);
  const result = work();
  if (result !== false) console.error(`quorate:   done in ${((Date.now() - start) / 1000).toFixed(1)} s`);
  return result;
}

/** Returns whether the program succeeded. Its output goes to stderr, to keep the command's stdout clean. */
function run(program, args, options = {}) {
  const { status, error } = spawnSync(program, args, { cwd: ROOT, stdio: ["ignore", 2, 2], ...options });
  if (error) console.error(`quorate: cannot run ${program}: ${error.message}`);
  return status === 0;
}

/** Runs npm under the given Node. Its cache saves most of the time, but may be too old to know a version. */
function runNpm(node, args, options = {}) {
  if (runNpmOnce(node, [...args, "--prefer-offline"], options)) return true;
  console.error("quorate: trying again without npm's cache ...");
  return runNpmOnce(node, [...args, "--prefer-offline=false", "--fetch-retries=0"], options);
}

/** Uses the npm that started this script, or else the one on the PATH. */
function runNpmOnce(node, args, options) {
  const flags = [...args, "--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  const cli = process.env.npm_execpath ?? "";
  if (path.basename(cli) !== "npm-cli.js") {
    const env = { ...process.env, PATH: path.dirname(node) + path.delimiter + process.env.PATH };
    return run("npm", flags, { env, shell: process.platform === "win32", ...options });
  }
  // Debian keeps npm's libraries next to npm, where only Debian's own Node looks for them.
  const env = { NODE_PATH: path.join(cli, "../../.."), ...process.env };
  return run(node, [cli, ...flags], { env, ...options });
}

module.exports = { ROOT, fail, run, runNpm, step };
