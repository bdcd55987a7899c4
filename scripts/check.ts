/** `npm run check`: types, lint, format and the convention tests. */
import { runStaticChecks } from "./static-checks.ts";
import { runTool } from "./tools.ts";

runStaticChecks();
process.stdout.write("== conventions\n");
process.exitCode = runTool("vitest", ["run", "test/conventions"]);
