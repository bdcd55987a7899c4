/**
 * `npm test`: builds, then runs the quick tier. `--tier NAME` as the first argument selects another tier, and so does a
 * path inside that tier. All other arguments go to vitest.
 */
import { runTool } from "./tools.ts";

const OTHER_TIERS = ["stress", "interop", "system", "conventions"];

const args = process.argv.slice(2);
const [, named] = args[0] === "--tier" ? args.splice(0, 2) : [];
const byPath = OTHER_TIERS.filter((tier) => args.some((arg) => arg.includes(`test/${tier}`)));
const hasQuickPath = args.some((arg) => new RegExp(`\\btest/(?!${OTHER_TIERS.join("|")})`).test(arg));
const tiers =
  named === undefined ? [...byPath, ...(byPath.length === 0 || hasQuickPath ? ["quick"] : [])] : [named];

// Tests start the built programs, because the build is published.
await import("./build.ts");
process.exitCode = runTool("vitest", ["run", ...tiers.map((tier) => `--project=${tier}*`), ...args]);
