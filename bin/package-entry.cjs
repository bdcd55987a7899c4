#!/bin/sh
":" //; here=$(readlink -f -- "$0"); exec "${here%/*}/quorate" "$@"

// Package managers install this file as the command `quorate`. It is both a shell script and JavaScript, because Yarn
// ignores the first line and runs every command with Node. A shell never gets past the second line.
const { spawn } = require("node:child_process");
const path = require("node:path");

const args = [path.join(__dirname, "quorate"), ...process.argv.slice(2)];
// Without its third argument, execve drops the whole environment under Node 22.
process.execve?.("/bin/sh", ["/bin/sh", ...args], process.env);

// Node 18 and 20 cannot replace themselves, so they stay as the parent and pass on the signals and the exit code.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill(signal));
const child = spawn("/bin/sh", args, { stdio: "inherit" });
child.on("exit", (code, signal) => {
  if (signal === null) process.exit(code);
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
});
