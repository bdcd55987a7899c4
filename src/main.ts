/** Picks the command. */
import { writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { useCompileCache } from "./cli/support/compile-cache.ts";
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
useCompileCache(dirname(import.meta.dirname));
const { runCli } = await import("./cli/run.ts");

useFlagNames();
process.exitCode = await runCli(process.argv.slice(2));
