/**
 * The folder that holds package.json and the files read at run time. It must be searched for, because sources and built
 * files are at different depths.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { assert } from "../assert.ts";

function findPackage(): string {
  // Node 18, under which the public API may run, has no `import.meta.dirname`.
  const start = dirname(fileURLToPath(import.meta.url));
  let folder = start;
  while (!existsSync(join(folder, "package.json"))) {
    assert(folder !== dirname(folder), () => `${start} is not inside a package; reinstall quorate`);
    folder = dirname(folder);
  }
  return folder;
}

export const PACKAGE_FOLDER = findPackage();
/** Whether this code runs from `dist`, and not from the sources. */
export const IS_BUILT = /\.c?js(?:\?|$)/.test(import.meta.url);
