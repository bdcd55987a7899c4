#!/bin/sh
":" //; here=$(readlink -f -- "$0"); exec "${here%/*}/quorate" "$@"

// Package managers install this file as the command `quorate`. It is both a shell script and JavaScript, because Yarn
// ignores the first line and runs every command with Node. A shell never gets past the second line.
const { spawn } = require("node:child_process");
const { writeFileSync } = require("node:fs");
const path = require("node:path");
const { isatty } = require("node:tty");

try {
  // Keep the environment out of a core dump, as src/main.ts does.
  writeFileSync("/proc/self/coredump_filter", "0");
} catch {
  // Only Linux has this file.
}

// A terminal sends Ctrl-C to the child too, and a second SIGINT would make the child skip its graceful stop.
const hasTerminal = [0, 1, 2].some((fd) => isatty(fd));
process.on("SIGINT", () => {
  if (!hasTerminal) child.kill("SIGINT");
});
// Without a listener, SIGUSR1 would open Node's debugger, in which every local user could read the join URL.
for (const signal of ["SIGTERM", "SIGHUP", "SIGUSR1"]) process.on(signal, () => child.kill(signal));

const child = spawn("/bin/sh", [path.join(__dirname, "quorate"), ...process.argv.slice(2)], { stdio: "inherit" });
child.on("exit", (code, signal) => {
  if (signal === null) process.exit(code);
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
});
