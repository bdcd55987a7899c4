import { globSync } from "node:fs";
import { join } from "node:path";

const FOLDER = join(import.meta.dirname, "../transcripts");

/** Paths of all transcripts. */
export const TRANSCRIPTS: readonly string[] = globSync("*.txt", { cwd: FOLDER })
  .toSorted()
  .map((name) => join(FOLDER, name));
