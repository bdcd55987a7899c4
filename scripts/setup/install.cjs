// Installs the dependencies of a clone.
"use strict";
const { existsSync, readFileSync } = require("node:fs");
const path = require("node:path");
const { ROOT, runNpm, step } = require("./run.cjs");

/** Whether node_modules has each package of the lock file at its version. Optional packages may be absent. */
function isInstalled() {
  const installedLock = path.join(ROOT, "node_modules/.package-lock.json");
  if (!existsSync(installedLock)) return false;
  const wanted = JSON.parse(readFileSync(path.join(ROOT, "package-lock.json"), "utf8")).packages;
  const have = JSON.parse(readFileSync(installedLock, "utf8")).packages;
  return Object.entries(wanted).every(
    ([location, entry]) =>
      location === "" ||
      (have[location] ? have[location].version === entry.version : entry.optional === true),
  );
}

/** Runs `npm ci` under the given Node, because npm omits optional packages whose "engines" exclude its Node. */
async function install(node) {
  const args = ["ci", "--include=dev", "--dry-run=false", "--global=false"];
  if (!(await step("installing dependencies once (npm ci)", () => runNpm(node, args))))
    throw new Error("`npm ci` failed; fix the error above and try again");
}

module.exports = { install, isInstalled };
