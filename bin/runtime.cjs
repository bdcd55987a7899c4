// Finds a Node that can run quorate and switches to it. An old Node must get as far as the error message, so this file
// uses neither new syntax nor the `node:` prefix.
"use strict";
const { existsSync } = require("fs");
const path = require("path");
const { spawn } = require("child_process");
const { pathToFileURL } = require("url");

// The oldest Node that runs TypeScript by erasing its types, without a flag.
const OLDEST = [22, 18];
const PINNED = path.join(
  __dirname,
  "../node_modules/node/bin",
  process.platform === "win32" ? "node.exe" : "node",
);

/** The Node that package.json pins, or this one when it is new enough, or undefined. */
function findNode(version = process.versions.node, pinned = PINNED) {
  if (existsSync(pinned)) return pinned;
  const [major, minor] = version.split(".").map(Number);
  return major > OLDEST[0] || (major === OLDEST[0] && minor >= OLDEST[1]) ? process.execPath : undefined;
}

/** Replaces this process with `node file args`. Without execve, it stays as a parent that forwards signals. */
function runUnderRightNode(file, args, node = findNode()) {
  if (node === undefined) {
    // Only a clone pins its own Node.
    const advice = existsSync(path.join(__dirname, "../src"))
      ? "run `npm ci` in its folder to install the pinned version, or install a newer Node"
      : "install a newer Node, or use quorate's .deb or archive, which include one";
    console.error(
      `quorate needs Node ${OLDEST.join(".")} or newer and this is ${process.version}: ${advice}`,
    );
    process.exit(1);
  }
  // The build needs no flags, so it runs in this process. A second process would double the start-up time.
  if (node === process.execPath && file.endsWith(".js")) {
    process.argv = [node, file, ...args];
    void import(pathToFileURL(file).href);
    return;
  }
  // Some versions from 22.18 to 24 warn that type stripping is experimental, which would pollute the JSON log.
  const argv = [node, "--disable-warning=ExperimentalWarning", file, ...args];
  if (typeof process.execve === "function" && process.platform !== "win32") {
    process.removeAllListeners("warning");
    process.on("warning", () => {}); // execve announces itself as experimental
    process.execve(node, argv);
  }
  // A signal between the spawn and its handler would end this process and orphan the child.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1", "SIGUSR2"]) {
    try {
      process.on(signal, () => child.kill(signal));
    } catch {
      // A platform without this signal has nothing to pass on.
    }
  }
  const child = spawn(node, argv.slice(1), { stdio: "inherit" });
  child.on("error", (error) => {
    console.error(`quorate: cannot start ${node}: ${error.message}`);
    process.exit(1);
  });
  child.on("exit", (code, signal) => {
    if (signal === null) process.exit(code === null ? 1 : code);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

module.exports = { PINNED, findNode, runUnderRightNode };
