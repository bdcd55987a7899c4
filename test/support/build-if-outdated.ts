/** Runs once before the tests. They start the built programs, because the build is what we publish. */
import { execFileSync } from "node:child_process";
import { globSync, statSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../..");
const INPUTS = ["src/**", "migrations/*", "scripts/*.ts", "package.json", "package-lock.json"];
/** The build writes this file last. */
const OUTPUT = "dist/index.d.ts";

export function setup(): void {
  const builtAt = getModifiedTime(OUTPUT);
  if (globSync(INPUTS, { cwd: ROOT }).every((input) => getModifiedTime(input) < builtAt)) return;
  console.error("quorate: building quorate ...");
  execFileSync(process.execPath, ["scripts/set-up.js", "--build"], { cwd: ROOT, stdio: "inherit" });
}

function getModifiedTime(path: string): number {
  return statSync(join(ROOT, path), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}
