/** `npm run check` compiles the pure files without Node's types. This test covers what the compiler cannot see. */
import { expect, test } from "vitest";
import { pureFiles } from "#scripts/pure-files.ts";
import { linesMatching, reachedFrom } from "./support/files.ts";

test("pure files and their imports take time and randomness as arguments", () => {
  const pure = pureFiles();
  expect(pure).toContain("src/discovery/rules/cluster-rules.ts");
  const files = [...new Set([...pure, ...reachedFrom(...pure)])];
  expect(linesMatching(files, /\bMath\.random\b|\bDate\.now\b|\bnew Date\(\)|from "node:/)).toEqual([]);
});
