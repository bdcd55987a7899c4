/** Follows the imports between the files below `test`. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../..");

/** Whether `file` imports `target`, directly or not. Both are paths from the root. */
export function importsFile(file: string, target: string): boolean {
  const reached = new Set([file]);
  for (const from of reached) {
    if (!from.startsWith("test") || !existsSync(join(ROOT, from))) continue;
    for (const specifier of importsOf(readFileSync(join(ROOT, from), "utf8")))
      reached.add(join(from, "..", specifier));
  }
  return reached.has(join(target));
}

/** The relative paths that a file imports, also on demand. */
export function importsOf(source: string): string[] {
  return [...source.matchAll(/(?:from|import)\s*\(?\s*"(\.{1,2}\/[^"]+)"/g)].map((match) => match[1] ?? "");
}
