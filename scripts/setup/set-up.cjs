// Gives a clone what it lacks: a Node that is new enough, the dependencies and the build. `bin/quorate` runs this file.
"use strict";
const { existsSync } = require("node:fs");
const path = require("node:path");
const { chooseNode, findNode, linkNode } = require("./choose-node.cjs");
const { backdateLockFile, hasBundler, install, isInstalled } = require("./install.cjs");
const { withLock } = require("./lock.cjs");
const { ROOT, exitWithError, run, step } = require("./run.cjs");

/**
 * Resolves to the path of the Node to run under. If nothing is missing, the lock is not taken, so a complete clone may
 * be read-only.
 */
async function setUp({ needsBuild, needsDev = true }) {
  // A clone that has the development packages keeps them, and its build, up to date.
  const dev = needsDev || hasBundler();
  const shouldBuild = needsBuild && dev;
  const lacksBuild = () => shouldBuild && !existsSync(path.join(ROOT, "dist/index.d.ts"));
  const found = findNode();
  if (found !== undefined && isInstalled({ dev }) && !lacksBuild()) {
    linkNode(found);
    return found;
  }
  // Another process may do the work while this one waits, so everything is checked again.
  return withLock(async (stage) => {
    const node = await chooseNode(stage);
    const isFresh = !isInstalled({ dev });
    if (isFresh) await install(node, { dev });
    // Programs that import quorate need the build. If it fails, bin/quorate still runs the sources.
    if ((shouldBuild && isFresh) || lacksBuild())
      await step("building quorate", () => run(node, ["scripts/build.ts"]));
    linkNode(node);
    return node;
  });
}

if (require.main === module) setUp({ needsBuild: true }).then(backdateLockFile).catch(exitWithError);

module.exports = { setUp };
