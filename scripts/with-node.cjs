// Runs a TypeScript file after setting up a fresh clone. Every npm script that a user may run first, such as
// `npm start` or `npm run package`, calls this script, so it must work under Node 18.
"use strict";
const { spawn } = require("node:child_process");
const path = require("node:path");
const { ROOT, exitWithError } = require("./setup/run.cjs");
const { setUp } = require("./setup/set-up.cjs");

const [file, ...rest] = process.argv.slice(2);

function start(node) {
  const args = ["--disable-sigusr1", path.join(ROOT, file), ...rest];
  // Without its third argument, execve drops the whole environment under Node 22.
  if (process.execve && process.platform !== "win32") process.execve(node, [node, ...args], process.env);

  // Node 18 and 20 cannot replace themselves, so they stay as the parent. The handlers come first, because a signal
  // right after the spawn would otherwise orphan the child.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1", "SIGUSR2"])
    process.on(signal, () => child.kill(signal));
  const child = spawn(node, args, { stdio: "inherit" });
  child.on("error", (error) => exitWithError(new Error(`cannot start ${node}: ${error.message}`)));
  child.on("exit", (code, signal) => {
    if (signal === null) process.exit(code);
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

// These scripts build by themselves, or only read the sources.
const needsBuild = !["scripts/build.ts", "scripts/check.ts", "scripts/test.ts"].includes(file);
// The service runs from its sources, so its first start skips the development packages.
const isService = file === "src/main.ts" && rest[0] === "serve";
setUp({ needsBuild, needsDev: !isService }).then(start, exitWithError);
