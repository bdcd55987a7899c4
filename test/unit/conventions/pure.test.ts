/** `npm run check` compiles the pure files without Node's types. This test covers what the compiler cannot see. */
import { expect, test } from "vitest";
import { listPureFiles } from "#scripts/pure-files.ts";
import { findMatchingLines, listWithImports } from "./support/files.ts";

test("pure files and their imports take time and randomness as arguments", () => {
  const pure = listPureFiles();
  expect(pure).toContain("src/discovery/rules/registration/register-member.ts");
  const files = listWithImports(pure);
  // The compiler only lets these files use the hashes of node:crypto.
  const impure = /\bMath\.random\b|\bDate\.now\b|\bnew Date\(\)|from "node:(?!crypto")/;
  expect(findMatchingLines(files, impure)).toEqual([]);
});
