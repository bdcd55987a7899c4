/** Lists files by suffix. `fs.glob` would make every member load a pattern library, which takes up to 6 MiB. */
import { readdirSync } from "node:fs";
import { join } from "node:path";

/** Returns their paths, or an empty list for an unreadable folder. Opening a file there later reports the cause. */
export function filesEnding(end: string, folder: string): string[] {
  let names: string[];
  try {
    names = readdirSync(folder);
  } catch {
    return [];
  }
  return names.filter((name) => name.endsWith(end)).map((name) => join(folder, name));
}
