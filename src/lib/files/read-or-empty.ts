/** Reads a text file whose absence is no error, such as those in /proc. */
import { readFileSync } from "node:fs";

/** Returns "" if the file cannot be read, whatever the reason. */
export function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
