// npm runs this after `npm ci`, before `npm pack`, and when another project installs this folder. It fetches a Node if
// the system's is too old, and builds dist/.
"use strict";
const { existsSync, readdirSync } = require("node:fs");
const path = require("node:path");
const { chooseNode, isSupported, linkNode } = require("./choose-node.cjs");
const { install } = require("./install.cjs");
const { withLock } = require("./lock.cjs");
const { ROOT, exitWithError, run } = require("./run.cjs");

async function prepare(stage) {
  // npm sets this variable while it builds another project's Git dependency.
  if (process.env._PACOTE_NO_PREPARE_ && !isSupported(process.versions.node))
    throw new Error(`cannot be installed from Git under Node ${process.version}; install Node 24 or newer`);

  const node = await chooseNode(stage);
  // `npm install PATH` only links the folder, and installs none of its dependencies.
  if (!existsSync(path.join(ROOT, "node_modules"))) await install(node);
  // After `npm ci --omit=dev` there is no bundler, and quorate runs from its sources.
  const bundler = path.join(ROOT, "node_modules/@rolldown");
  const canBuild = existsSync(bundler);
  // Under Node 18, npm has omitted the binaries of the bundler and the linter.
  if (canBuild && !readdirSync(bundler).some((name) => name.startsWith("binding-"))) await install(node);
  linkNode(node);
  if (canBuild && !(await run(node, ["scripts/build.ts"]))) process.exitCode = 1;
}

withLock(prepare).catch(exitWithError);
