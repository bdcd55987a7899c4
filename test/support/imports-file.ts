/** Follows the imports between the files below `test`. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../..");

/** Whether `file` imports `target`, directly or not. Both are paths from the root. */
export function importsFile(file: string, target: string): boolean {
  const reached = new Set([file]);
  for (const from of reached) {
    if (!from.startsWith("test") || !existsSync(join(ROOT, from))) continue;
    for (const to of importsOf(from, readFileSync(join(ROOT, from), "utf8"))) reached.add(to);
  }
  return reached.has(join(target));
}

const { imports: ALIASES } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
  imports: Readonly<Record<string, string>>;
};

/** The project's files that a file imports, also on demand. All paths are from the root. */
export function importsOf(file: string, source: string): string[] {
  return [...source.matchAll(/(?:from|import)\s*\(?\s*"(\.{1,2}|#\w+)\/([^"]+)"/g)].map(
    ([, start = "", rest = ""]) => {
      const alias = ALIASES[`${start}/*`];
      return alias === undefined ? join(file, "..", start, rest) : join(alias.replace("*", rest));
    },
  );
}
