// Runs a TypeScript file after setting up a fresh clone. Every npm script that a user may run first, such as
// `npm start` or `npm run package`, calls this script, so it must work under Node 18.
"use strict";
const { spawn } = require("node:child_process");
const path = require("node:path");
const { ROOT, exitWithError } = require("./setup/run.cjs");
const { setUp } = require("./setup/set-up.cjs");

const [file, ...rest] = process.argv.slice(2);

function start(node) {
  // quorate itself starts through its launcher, which uses the build, or at least the compile cache.
  const useLauncher = file === "src/main.ts" && process.platform !== "win32";
  const program = useLauncher ? path.join(ROOT, "bin/quorate") : node;
  const args = useLauncher ? rest : ["--disable-sigusr1", path.join(ROOT, file), ...rest];
  const env = useLauncher ? { ...process.env, QUORATE_NODE: node } : process.env;
  // Without its third argument, execve drops the whole environment under Node 22.
  if (process.execve && process.platform !== "win32") process.execve(program, [program, ...args], env);

  // Node 18 and 20 cannot replace themselves, so they stay as the parent. The handlers come first, because a signal
  // right after the spawn would otherwise orphan the child.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP", "SIGUSR1", "SIGUSR2"])
    process.on(signal, () => child.kill(signal));
  const child = spawn(program, args, { env, stdio: "inherit" });
  child.on("error", (error) => exitWithError(new Error(`cannot start ${program}: ${error.message}`)));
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
