/**
 * The files that the documentation needs. They are read when this module loads, so that an upgrade cannot change them
 * under a running process.
 */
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
    toPageName(file),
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
export function toPageName(file: string): string {
  return file.replace(/(?:^README)?\.md$/, "");
}

let marked: Promise<typeof Marked> | undefined;

/**
 * Loads the Markdown library from memory on first use, so that it does not slow down start-up. This works because the
 * library has no imports.
 */
export function loadMarked(): Promise<typeof Marked> {
  if (marked !== undefined) return marked;
  // Cut off the link to the source map. With source maps enabled, Node 22 throws on such a relative link in a data URL.
  const [code = ""] = MARKED_SOURCE.toString().split("\n//# sourceMappingURL=");
  marked = import(`data:text/javascript;base64,${Buffer.from(code).toString("base64")}`);
  return marked;
}
