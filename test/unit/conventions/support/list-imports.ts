import { readFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../../../..");

const { imports: ALIASES } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
  imports: Readonly<Record<string, string>>;
};

/** Returns the project's files that a file imports, statically or dynamically. All paths are from the root. */
export function listImports(file: string, source: string): string[] {
  return [...source.matchAll(/(?:from|import)\s*\(?\s*"(\.{1,2}|#\w+)\/([^"]+)"/g)].map(
    ([, start = "", rest = ""]) => {
      const alias = ALIASES[`${start}/*`];
      return alias === undefined ? join(file, "..", start, rest) : join(alias.replace("*", rest));
    },
  );
}
