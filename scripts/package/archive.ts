/** The archive. Its one folder is named after the version, so that versions can be installed side by side. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { appendToTar, linkFolder, write } from "./files.ts";
import type { Tree } from "./tree.ts";

/**
 * Writes the archive to `file`.
 * @param stage A new folder to work in.
 * @param level The gzip level.
 */
export function writeArchive(tree: Tree, stage: string, file: string, level: number): void {
  const tar = join(stage, "archive.tar");
  linkFolder(tree.folder, join(stage, tree.version));
  appendToTar(tar, stage, tree.version);
  write(file, gzipSync(readFileSync(tar), { level }));
}
