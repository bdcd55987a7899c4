/** Picks the command. */
import { enableCompileCache } from "node:module";
import { join } from "node:path";
import { useFlagNames } from "./lib/flags/setting-name.ts";

// The compile cache is kept inside the installation, because other users could plant code in a shared folder.
// `bin/quorate` sets the variable for this file only, and child processes must not inherit it.
delete process.env["NODE_COMPILE_CACHE"];
enableCompileCache(join(import.meta.dirname, "../.cache/compile"));
const { runCli } = await import("./cli/run.ts");

useFlagNames();
process.exitCode = await runCli(process.argv.slice(2));
