/** The project's files according to git, for the conventions that are checked by reading text. */
import { execFileSync } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { join, relative } from "node:path";

export const ROOT = join(import.meta.dirname, "../../../..");

const LIST = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];

/** The files that git tracks and the new ones that it does not ignore, as paths from the root. */
export const projectFiles: readonly string[] = execFileSync("git", LIST, { cwd: ROOT })
  .toString()
  .split("\0")
  .filter((file) => file !== "" && statSync(join(ROOT, file), { throwIfNoEntry: false })?.isFile());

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

/** Asks the compiler for the given files and all that they import from the project, as paths from the root. */
export function listWithImports(files: readonly string[]): string[] {
  const args = ["--listFilesOnly", "--ignoreConfig", "--module", "nodenext", ...files];
  const output = execFileSync(join(ROOT, "node_modules/.bin/tsc"), args, { cwd: ROOT, encoding: "utf8" });
  const paths = output
    .trim()
    .split("\n")
    .map((path) => relative(ROOT, path));
  return paths.filter((path) => !path.includes("node_modules"));
}
