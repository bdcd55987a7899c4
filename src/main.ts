/** Picks the command. */
import { writeFileSync } from "node:fs";
import { enableCompileCache } from "node:module";
import { join } from "node:path";
import { useFlagNames } from "./lib/flags/setting-name.ts";

try {
  // Keep all memory, and so the join URL and the keys, out of core dumps (see core(5)). Child processes inherit this.
  // The limit that `bin/quorate` sets is not enough, because Linux ignores it if a program collects the dumps.
  writeFileSync("/proc/self/coredump_filter", "0");
} catch {
  // Only Linux has this file.
}

// `bin/quorate` sets these variables for this file only, and child processes must not inherit them.
delete process.env["NODE_COMPILE_CACHE"];
delete process.env["NODE_COMPILE_CACHE_PORTABLE"];
// Whoever can write to the compile cache can plant code. So it is kept inside the installation, and only the owner may
// write to its folders. A portable cache is the same for all users, so a service can read the one that root has filled.
const umask = process.umask(0o022);
enableCompileCache({ directory: join(import.meta.dirname, "../.cache/compile"), portable: true });
process.umask(umask);
const { runCli } = await import("./cli/run.ts");

useFlagNames();
process.exitCode = await runCli(process.argv.slice(2));
