/**
 * Caches a server's compiled code after it has started. Node's compile cache is taken before a file runs, so it lacks
 * nearly all functions, and compiling them is a fifth of a start. See `scripts/build/split-off-script.ts`.
 */
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { flushCompileCache, getCompileCacheDir } from "node:module";
import { basename, join } from "node:path";
import { Script } from "node:vm";

/** Scripts that had no usable cache, by the path of their cache. */
const unsaved = new Map<string, Script>();

/** @param filename Must contain a hash of the content, because V8 compares only the length. @returns The script's value. */
export function runCachedScript(filename: string): unknown {
  const source = readFileSync(filename, "utf8");
  // Node has one folder for each of its versions and each user.
  const folder = getCompileCacheDir();
  if (folder === undefined) return new Script(source, { filename }).runInThisContext();
  const path = join(folder, `${basename(filename)}.cache`);
  const cachedData = ifPossible(() => readFileSync(path));
  const script = new Script(source, { filename, cachedData });
  if (script.cachedDataRejected !== false) unsaved.set(path, script);
  return script.runInThisContext();
}

/** Call when the server is ready. */
export function saveCodeCache(): void {
  flushCompileCache();
  for (const [path, script] of unsaved) {
    const temporary = `${path}.${Math.random()}`;
    // V8 does not verify the content, so a crash must not leave an incomplete file.
    ifPossible(() => {
      writeFileSync(temporary, script.createCachedData(), { flush: true, mode: 0o600 });
      renameSync(temporary, path);
    });
    ifPossible(() => rmSync(temporary));
  }
  unsaved.clear();
}

/** A missing, full or read-only cache only slows the start down. */
function ifPossible<T>(action: () => T): T | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}
