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

// The compile cache is kept inside the installation, because other users could plant code in a shared folder.
// `bin/quorate` sets the variable for this file only, and child processes must not inherit it.
delete process.env["NODE_COMPILE_CACHE"];
enableCompileCache(join(import.meta.dirname, "../.cache/compile"));
const { runCli } = await import("./cli/run.ts");

useFlagNames();
process.exitCode = await runCli(process.argv.slice(2));
