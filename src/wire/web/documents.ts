/** The files that the documentation needs. They are read with this module, so that an upgrade cannot replace them. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import type * as Marked from "marked";
import { PACKAGE_FOLDER } from "#lib/files/package-folder.ts";

const FOLDER = join(PACKAGE_FOLDER, "docs");
const FILES = (existsSync(FOLDER) ? readdirSync(FOLDER, { recursive: true, encoding: "utf8" }) : []).map(
  (file) => file.replaceAll("\\", "/"),
);
const MARKED_SOURCE = readFileSync(createRequire(import.meta.url).resolve("marked"));

/** Markdown sources by page name: `cluster/tls` for `cluster/tls.md`, and the empty string for the index. */
export const DOCUMENTS: ReadonlyMap<string, Buffer> = new Map(
  FILES.filter((file) => file.endsWith(".md")).map((file) => [
    pageNameOf(file),
    readFileSync(join(FOLDER, file)),
  ]),
);

/** The pictures that the documents show, by path. */
export const PICTURES: ReadonlyMap<string, Buffer<ArrayBuffer>> = new Map(
  [...DOCUMENTS.values()]
    .flatMap((source) => source.toString("latin1").match(/images\/[\w-]+\.(?:png|svg)/g) ?? [])
    .filter((file) => FILES.includes(file))
    .map((file) => [file, readFileSync(join(FOLDER, file))]),
);

/** Maps a path below `docs/` to its key in `DOCUMENTS`. */
export function pageNameOf(file: string): string {
  return file.replace(/(?:^README)?\.md$/, "");
}

let marked: Promise<typeof Marked> | undefined;

/** Evaluates the library from memory on first use, so that start-up does not pay for it. It has no imports. */
export function loadMarked(): Promise<typeof Marked> {
  if (marked !== undefined) return marked;
  // With source maps on, Node 22 throws on a relative link to one in a data URL.
  const [code = ""] = MARKED_SOURCE.toString().split("\n//# sourceMappingURL=");
  marked = import(`data:text/javascript;base64,${Buffer.from(code).toString("base64")}`);
  return marked;
}
