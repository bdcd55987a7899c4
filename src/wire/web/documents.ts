/** The documentation that this version came with, as the text it is: an operator may have no other way to it. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { PACKAGE_FOLDER } from "../../lib/package-folder.ts";

/** @param name `README.md`, or a file of `docs/`. @returns undefined when there is none of that name. */
export async function findDocument(name: string): Promise<string | undefined> {
  if (!/^[a-z0-9-]+\.md$/i.test(name)) return undefined;
  try {
    return await readFile(join(PACKAGE_FOLDER, name === "README.md" ? "" : "docs", name), "utf8");
  } catch {
    return undefined;
  }
}
