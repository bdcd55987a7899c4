/**
 * The folder that holds package.json and the files read at run time. It must be searched for, because sources and built
 * files are at different depths.
 */
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { assert } from "../assert.ts";

function findPackage(): string {
  let folder = import.meta.dirname;
  while (!existsSync(join(folder, "package.json"))) {
    assert(
      folder !== dirname(folder),
      () => `${import.meta.dirname} is not inside a package; reinstall quorate`,
    );
    folder = dirname(folder);
  }
  return folder;
}

export const PACKAGE_FOLDER = findPackage();
