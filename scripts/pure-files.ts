/** Finds the source files that promise to use no I/O, clock or randomness. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./tools.ts";

/** Returns the paths, from the root, of the files whose opening comment says "Pure". */
export function listPureFiles(): string[] {
  return globSync(["src/**/*.ts", "migrations/*.ts"], { cwd: root }).filter((file) => {
    const [header = ""] = /^\/\*\*[\s\S]*?\*\//.exec(readFileSync(join(root, file), "utf8")) ?? [];
    return /\bPure\b/.test(header);
  });
}
