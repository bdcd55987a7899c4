/**
 * `npm test`: builds, then runs the quick tier. `--tier NAME,…` as the first argument selects other tiers, and so does a
 * path inside one. All other arguments go to vitest.
 */
import { runTool } from "./tools.ts";

const args = process.argv.slice(2);
const [, named] = args[0] === "--tier" ? args.splice(0, 2) : [];
const paths = args.filter((arg) => /(?:^|\/)test\//.test(arg));
const tiers = named?.split(",") ?? new Set(paths.length === 0 ? ["quick"] : paths.map(tierOf));

// Tests start the built programs, because the build is published.
await import("./build.ts");
for (const tier of tiers) {
  process.exitCode = runTool("vitest", ["run", `--project=${tier}*`, ...args]);
  if (process.exitCode !== 0) break;
}

function tierOf(path: string): string {
  return /\btest\/(stress|interop|system|conventions)\b/.exec(path)?.[1] ?? "quick";
}
