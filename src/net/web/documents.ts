/** The files of the documentation. They are read at their first use, and then kept. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import { PACKAGE_FOLDER } from "#lib/files/package-folder.ts";

const FOLDER = join(PACKAGE_FOLDER, "docs");

let documents: ReadonlyMap<string, Buffer> | undefined;

/**
 * Returns the Markdown sources by page name, such as `bootstrap/tls` for `bootstrap/tls.md`. A folder's README has the
 * folder's name, so the name of the main index is the empty string.
 */
export function getDocuments(): ReadonlyMap<string, Buffer> {
  documents ??= new Map(
    (existsSync(FOLDER) ? readdirSync(FOLDER, { recursive: true, encoding: "utf8" }) : [])
      .filter((file) => file.endsWith(".md"))
      .map((file) => [toPageName(file.replaceAll("\\", "/")), readFileSync(join(FOLDER, file))]),
  );
  return documents;
}

let pictures: ReadonlyMap<string, Buffer<ArrayBuffer>> | undefined;

/** Returns the pictures that the documents show, by path. */
export function getPictures(): ReadonlyMap<string, Buffer<ArrayBuffer>> {
  pictures ??= new Map(
    [...getDocuments().values()]
      .flatMap((source) => source.toString("latin1").match(/images\/[\w-]+\.(?:png|svg)/g) ?? [])
      .filter((file) => existsSync(join(FOLDER, file)))
      .map((file) => [file, readFileSync(join(FOLDER, file))]),
  );
  return pictures;
}

/** Maps a path below `docs/` to its key in `getDocuments()`. */
export function toPageName(file: string): string {
  return file.replace(/(?:(?:^|\/)README)?\.md$/, "");
}

/** Returns the folder of a page's file. The folders are not nested. */
export function getFolder(page: string): string {
  return page.split("/", 1)[0] ?? "";
}

/** Returns the path below `docs/` of the file that a page's relative link leads to. */
export function resolveLink(page: string, path: string): string {
  return posix.join(getFolder(page), path);
}
