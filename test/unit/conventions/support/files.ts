/** The project's files according to git, for the conventions that are checked by reading text. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { listImports } from "./list-imports.ts";

export const ROOT = join(import.meta.dirname, "../../../..");

/** The files that are committed or staged and have not been deleted since, as paths from the root. */
export const tracked: readonly string[] = execFileSync("git", ["ls-files", "-z"], { cwd: ROOT })
  .toString()
  .split("\0")
  .filter((file) => file !== "" && existsSync(join(ROOT, file)));

export function read(file: string): string {
  return readFileSync(join(ROOT, file), "utf8");
}

/** Returns `file:line: text` for every line that matches. */
export function findMatchingLines(files: readonly string[], pattern: RegExp): string[] {
  return files.flatMap((file) =>
    read(file)
      .split("\n")
      .flatMap((text, index) => (pattern.test(text) ? [`${file}:${index + 1}: ${text.trim()}`] : [])),
  );
}

/** The direct and indirect imports of the given files, as paths from the root. */
export function listTransitiveImports(...files: string[]): ReadonlySet<string> {
  const reached = new Set<string>();
  const visit = (from: string): void => {
    for (const to of listImports(from, read(from))) {
      if (reached.has(to) || !existsSync(join(ROOT, to))) continue;
      reached.add(to);
      visit(to);
    }
  };
  for (const file of files) visit(file);
  return reached;
}
