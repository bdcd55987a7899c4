/** `npm test`: passes its arguments to vitest. Unless they name a path or a project, only the quick tests run. */
import { runTool } from "./tools.ts";

const QUICK = ["--project=unit"];

const args = process.argv.slice(2);
const hasSelection = args.some((arg) => /^--project|(?:^|\/)(?:test|examples)\//.test(arg));
process.exitCode = runTool("vitest", ["run", ...(hasSelection ? [] : QUICK), ...args]);
