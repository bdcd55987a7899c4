// npm runs this after `npm ci`, before `npm pack`, and when another project installs this folder. It fetches a Node if
// the system's is too old, and builds dist/.
"use strict";
const { existsSync, readdirSync } = require("node:fs");
const path = require("node:path");
const { chooseNode, isSupported, linkNode } = require("./choose-node.cjs");
const { BUNDLER, hasBundler, install } = require("./install.cjs");
const { withLock } = require("./lock.cjs");
const { ROOT, exitWithError, run } = require("./run.cjs");

function checkInstallationFromGit() {
  if (!isSupported(process.versions.node))
    throw new Error(`cannot be installed from Git under Node ${process.version}; install Node 26 or newer`);
  // npm would report success, and leave a link to a clone that it has deleted: https://github.com/npm/cli/issues/6984
  if (process.env.npm_config_global === "true" && process.env.npm_config_install_links !== "true")
    throw new Error(
      "npm cannot install a Git URL globally; run `npm pack GIT_URL`, and `npm install --global` with that file",
    );
}

async function prepare(stage) {
  // npm sets this variable while it builds another project's Git dependency.
  if (process.env._PACOTE_NO_PREPARE_) checkInstallationFromGit();

  const node = await chooseNode(stage);
  // `npm ci --omit=dev` sets this variable. There is no bundler then, and quorate runs from its sources.
  const omitsDev = process.env.NODE_ENV === "production" && existsSync(path.join(ROOT, "node_modules"));
  const canBuild = hasBundler() || !omitsDev;
  // `npm install PATH` only links the folder, `npm start` omits the bundler, and npm under Node 18 omits its binary.
  const hasBinary = hasBundler() && readdirSync(BUNDLER).some((name) => name.startsWith("binding-"));
  if (canBuild && !hasBinary) await install(node, { dev: true });
  linkNode(node);
  if (canBuild && !(await run(node, ["scripts/build.ts"]))) process.exitCode = 1;
}

withLock(prepare).catch(exitWithError);
