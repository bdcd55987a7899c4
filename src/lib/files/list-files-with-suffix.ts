/** Lists files by suffix. `fs.glob` would make every member load a pattern library, which takes up to 6 MiB. */
import { readdirSync } from "node:fs";
import { join } from "node:path";

/**
 * Returns the paths of the files in `folder` whose names end with `end`. If the folder cannot be read, the list is
 * empty, and the caller learns the cause when it opens a file there.
 */
export function listFilesWithSuffix(end: string, folder: string): string[] {
  let names: string[];
  try {
    names = readdirSync(folder);
  } catch {
    return [];
  }
  return names.filter((name) => name.endsWith(end)).map((name) => join(folder, name));
}
