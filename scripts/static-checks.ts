/** The checks that run no code: types, lint and format. */
import { runTool } from "./tools.ts";

const STEPS: readonly (readonly [title: string, tool: string, args: readonly string[]])[] = [
  ["types", "tsc", ["-p", "tsconfig.json"]],
  ["types of the pure cores", "tsc", ["-p", "tsconfig.core.json"]],
  ["types of the browser's scripts", "tsc", ["-p", "tsconfig.web.json"]],
  ["lint", "oxlint", ["--type-aware", "--deny-warnings"]],
  ["format and import order", "biome", ["check", "."]],
];

/** Exits the process at the first check that fails. */
export function runStaticChecks(): void {
  for (const [title, tool, args] of STEPS) {
    process.stdout.write(`== ${title}\n`);
    if (runTool(tool, args) !== 0) {
      process.stdout.write(`check failed at: ${title}\n`);
      process.exit(1);
    }
  }
}
