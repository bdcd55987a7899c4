/** The documentation that this version came with, as the text it is: an operator may have no other way to it. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { PACKAGE_FOLDER } from "../../lib/package-folder.ts";

/** Read with this module, so that an upgrade cannot change them under a running process. */
const DOCUMENTS: ReadonlyMap<string, Buffer> = readDocuments();

function readDocuments(): Map<string, Buffer> {
  const docs = join(PACKAGE_FOLDER, "docs");
  const files = (existsSync(docs) ? readdirSync(docs) : []).map((name) => join(docs, name));
  return new Map(
    [...files, join(PACKAGE_FOLDER, "README.md")]
      .filter((file) => file.endsWith(".md") && existsSync(file))
      .map((file) => [basename(file), readFileSync(file)]),
  );
}

/** @param name `README.md`, or a file of `docs/`. @returns undefined when there is none of that name. */
export function findDocument(name: string): string | undefined {
  return DOCUMENTS.get(name)?.toString();
}
