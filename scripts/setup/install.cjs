// Installs the dependencies of a clone.
"use strict";
const { existsSync, readdirSync, readFileSync, statSync, utimesSync } = require("node:fs");
const path = require("node:path");
const { ROOT, runNpm, step } = require("./run.cjs");

const BUNDLER = path.join(ROOT, "node_modules/@rolldown");
const LOCK = path.join(ROOT, "package-lock.json");
const INSTALLED_LOCK = path.join(ROOT, "node_modules/.package-lock.json");

/** Whether node_modules has each package of the lock file at its version. Optional packages may be absent. */
function isInstalled({ dev }) {
  if (!existsSync(INSTALLED_LOCK)) return false;
  const wanted = JSON.parse(readFileSync(LOCK, "utf8")).packages;
  const have = JSON.parse(readFileSync(INSTALLED_LOCK, "utf8")).packages;
  return Object.entries(wanted).every(
    ([location, entry]) =>
      // quorate itself and its workspace are no downloads.
      !location.includes("node_modules/") ||
      entry.link ||
      (have[location] ? have[location].version === entry.version : entry.optional || (entry.dev && !dev)),
  );
}

/**
 * `bin/quorate` runs the setup while the lock file is newer than the installation. After a pull that has changed the file
 * but no version, nothing is installed, so every start would pay for the setup.
 */
function backdateLockFile() {
  try {
    const before = Math.floor(statSync(INSTALLED_LOCK).mtimeMs / 1000);
    utimesSync(LOCK, before, before);
  } catch {
    // The clone is read-only.
  }
}

/** Whether the development packages were installed at some time, even if they are out of date now. */
function hasBundler() {
  // npm leaves an empty folder for the scope of a package that it omits.
  return existsSync(BUNDLER) && readdirSync(BUNDLER).length > 0;
}

/** Runs npm under the given Node, because npm omits optional packages whose "engines" exclude its Node. */
async function install(node, { dev }) {
  // `npm ci` first empties node_modules, from which a service that `npm start` has started may still load files.
  const isAddition = !hasBundler() && isInstalled({ dev: false });
  const command = isAddition ? "install --no-save" : "ci";
  const args = [...command.split(" "), dev ? "--include=dev" : "--omit=dev"];
  args.push("--package-lock", "--dry-run=false", "--global=false");
  let packages = dev ? "all dependencies" : "the service's dependencies";
  if (isAddition) packages = "the tools for building and testing";
  if (!(await step(`installing ${packages} (npm ${command})`, () => runNpm(node, args))))
    throw new Error(`\`npm ${command}\` failed; fix the error above and try again`);
}

module.exports = { BUNDLER, backdateLockFile, hasBundler, install, isInstalled };
