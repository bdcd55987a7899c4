// Runs a TypeScript file under the pinned Node, after installing any missing dependencies.
// `npm start` and `npm test` call this script, so it must work on Node 18 and later.
"use strict";
const { existsSync, readFileSync } = require("node:fs");
const path = require("node:path");
const { spawnSync } = require("node:child_process");
const { PINNED, runUnderRightNode } = require("../bin/runtime.cjs");

const ROOT = path.join(__dirname, "..");

/** True when every package of the lock file that this machine needs is in node_modules at its version. */
function isInstalled(root) {
  const installedLock = path.join(root, "node_modules/.package-lock.json");
  if (!existsSync(installedLock)) return false;
  const wanted = JSON.parse(readFileSync(path.join(root, "package-lock.json"), "utf8")).packages;
  const have = JSON.parse(readFileSync(installedLock, "utf8")).packages;
  return Object.entries(wanted).every(
    ([location, entry]) =>
      location === "" ||
      (have[location] ? have[location].version === entry.version : entry.optional === true),
  );
}

/** Runs npm and returns whether it succeeded. Its output goes to stderr, to keep the command's stdout clean. */
function npm(args) {
  // npm passes its own path to scripts. Otherwise, use the npm on the PATH.
  const cli = process.env.npm_execpath;
  const options = { cwd: ROOT, stdio: ["ignore", 2, 2] };
  const done =
    cli && path.basename(cli) === "npm-cli.js"
      ? spawnSync(process.execPath, [cli, ...args], options)
      : spawnSync("npm", args, { ...options, shell: process.platform === "win32" });
  if (done.error) console.error(`quorate: cannot run npm: ${done.error.message}`);
  return done.status === 0;
}

function installMissing() {
  if (!isInstalled(ROOT)) {
    console.error("quorate: installing dependencies (npm ci), once ...");
    // Include development dependencies regardless of NODE_ENV, because the pinned Node is one of them. Engine warnings
    // are irrelevant, because the packages run under the pinned Node.
    if (!npm(["ci", "--include=dev", "--no-audit", "--no-fund", "--loglevel=error"])) {
      console.error("quorate: `npm ci` failed for the reason above; put that right and start again");
      process.exit(1);
    }
  }
  // With ignore-scripts in .npmrc, the install script of the pinned Node has not run.
  if (!existsSync(PINNED)) npm(["rebuild", "node", "--ignore-scripts=false", "--loglevel=error"]);
}

module.exports = { isInstalled };

if (require.main === module) {
  const [file, ...args] = process.argv.slice(2);
  installMissing();
  runUnderRightNode(path.join(ROOT, file), args);
}
