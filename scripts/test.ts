/**
 * `npm test`: builds, then runs the quick tier. `--tier NAME,…` as the first argument selects other tiers, and so does a
 * path inside one. All other arguments go to vitest.
 */
import { runTool } from "./tools.ts";

const TIERS = ["quick", "stress", "interop", "system", "conventions"];
/** A selection from the stress and system tiers. The names of its vitest projects end with this word. */
const SMOKE = "smoke";

const args = process.argv.slice(2);
const named = args[0] === "--tier" ? (args.splice(0, 2)[1] ?? "") : undefined;
const paths = args.filter((arg) => /(?:^|\/)test\//.test(arg));
const tiers = named?.split(",") ?? new Set(paths.length === 0 ? ["quick"] : paths.map(findTier));
for (const tier of tiers) {
  if (TIERS.includes(tier) || tier === SMOKE) continue;
  process.stderr.write(`test: there is no tier "${tier}"; choose from ${[...TIERS, SMOKE].join(", ")}\n`);
  process.exit(2);
}

// The tests start the built programs, because the build is what we publish.
console.error("quorate: building quorate ...");
await import("./build.ts");
const projects = [...tiers].map((tier) => `--project=${tier === SMOKE ? `*-${tier}` : `${tier}*`}`);
process.exitCode = runTool("vitest", ["run", ...projects, ...args]);

function findTier(path: string): string {
  return TIERS.find((tier) => path.includes(`test/${tier}`)) ?? "quick";
}
