/** The documentation of this version, for operators who have no other access to it. */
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

/** Returns the Markdown source of `README.md` or a file in `docs/`, if it exists. */
export function findDocument(name: string): string | undefined {
  return DOCUMENTS.get(name)?.toString();
}
