// Chooses the Node that a clone runs under: the system's if it is new enough, and otherwise a fetched one.
"use strict";
const fs = require("node:fs");
const path = require("node:path");
const { DOWNLOADS, fetchNode, findFetchedNode } = require("./fetch-node.cjs");
const { ROOT } = require("./run.cjs");

/** Follows "engines" in package.json. */
function isSupported(version) {
  return Number.parseInt(version, 10) >= 26;
}

const isFetched = (node) => node.startsWith(DOWNLOADS + path.sep);

/**
 * Returns the path of the Node to use, or undefined if one must be fetched. That is also the case after the pinned
 * version has changed.
 */
function findNode() {
  if (isSupported(process.versions.node) && !isFetched(process.execPath)) return process.execPath;
  const folder = findFetchedNode();
  return folder && path.join(folder, "bin/node");
}

/** Resolves to the path of the Node, and fetches it if necessary. `stage` is the empty folder of `withLock`. */
async function chooseNode(stage) {
  return findNode() ?? path.join(await fetchNode(stage), "bin/node");
}

/** Links a fetched Node where npm scripts and bin/quorate look first. The link lasts until the next `npm ci`. */
function linkNode(node) {
  const link = path.join(ROOT, "node_modules/.bin/node");
  if (!isFetched(node) || (fs.existsSync(link) && fs.realpathSync(link) === node)) return;
  fs.mkdirSync(path.dirname(link), { recursive: true });
  // Renaming replaces an older link in one step, even if two processes do it at once.
  fs.symlinkSync(path.relative(fs.realpathSync(path.dirname(link)), node), `${link}.${process.pid}`);
  fs.renameSync(`${link}.${process.pid}`, link);
}

module.exports = { chooseNode, findNode, isSupported, linkNode };
