// Lets one process at a time set up a clone, because two `npm ci` in one folder delete each other's files.
// Node has no file locks. So each process creates a folder named after its ID, and goes on if it then sees no other.
"use strict";
const fs = require("node:fs");
const path = require("node:path");
const { setTimeout: sleep } = require("node:timers/promises");
const { ROOT } = require("./run.cjs");

const CLAIMS = path.join(ROOT, ".cache/setup");
const RETRY_MS_MAX = 400;

/** Runs `work` while no other process does. `work` gets an empty folder, which is removed afterwards. */
async function withLock(work) {
  const own = path.join(CLAIMS, String(process.pid));
  let hasWaited = false;
  for (let other = claim(own); other !== undefined; other = claim(own)) {
    if (!hasWaited)
      console.error(
        `quorate: waiting for process ${other} to set up this clone; if it is not quorate's, remove ${path.join(CLAIMS, other)}`,
      );
    hasWaited = true;
    // Two processes that see each other both step back, so they must not retry at the same time.
    await sleep(Math.random() * RETRY_MS_MAX);
  }
  try {
    return await work(own);
  } finally {
    remove(own);
  }
}

/**
 * Returns undefined if this process now holds the lock, and otherwise the ID of another process that holds it or is
 * waiting for it.
 */
function claim(own) {
  remove(own);
  fs.mkdirSync(own, { recursive: true });
  const others = fs.readdirSync(CLAIMS).filter((id) => id !== path.basename(own));
  const running = others.find(isRunning);
  if (running !== undefined) remove(own);
  // A killed process leaves its folder behind, perhaps with half a download.
  else for (const id of others) remove(path.join(CLAIMS, id));
  return running;
}

function isRunning(id) {
  try {
    return process.kill(Number(id), 0);
  } catch (error) {
    return error.code === "EPERM";
  }
}

function remove(folder) {
  fs.rmSync(folder, { recursive: true, force: true });
}

module.exports = { withLock };
