/**
 * Detects an outdated build. A program that imports quorate from a clone runs the built files, which are not rebuilt
 * after an edit or a `git pull`.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { IS_BUILT, PACKAGE_FOLDER } from "./package-folder.ts";

/** Emits a process warning if a source file is newer than the running build. A published package has no sources. */
export function warnIfStale(): void {
  const sources = join(PACKAGE_FOLDER, "src");
  if (!IS_BUILT || !existsSync(sources)) return;
  const builtMs = statSync(new URL(import.meta.url)).mtimeMs;
  const newer = readdirSync(sources, { recursive: true, encoding: "utf8" }).find(
    (file) =>
      file.endsWith(".ts") &&
      (statSync(join(sources, file), { throwIfNoEntry: false })?.mtimeMs ?? 0) > builtMs,
  );
  if (newer !== undefined)
    process.emitWarning(
      `quorate's build is older than src/${newer}; run \`npm run build\` in ${PACKAGE_FOLDER}`,
    );
}
