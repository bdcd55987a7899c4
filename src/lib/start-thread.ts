/** Starts worker threads. A thread's file must be in the same folder as the file that starts it. */
import { statSync } from "node:fs";
import { getCompileCacheDir } from "node:module";
import { dirname } from "node:path";
import { Worker, type WorkerOptions } from "node:worker_threads";

const INSTALLED = identifyOwnFile();

/**
 * Whether quorate's files have been replaced or removed since this process started. A new thread would then load another
 * version's code and native addons, or none, so its work must be done on the main thread.
 */
export function isUpgraded(): boolean {
  return identifyOwnFile() !== INSTALLED;
}

/**
 * Check `isUpgraded` first.
 * @param callerUrl `import.meta.url` of the caller.
 * @param name The file's name without the extension, which is .ts in the sources and .js in the build.
 */
export function startThread(callerUrl: string, name: string, options: WorkerOptions): Worker {
  const file = new URL(callerUrl.replace(/[^/]+(\.\w+)(\?.*)?$/, `${name}$1`));
  // A thread uses the compile cache only if its environment names it, and compiling would dominate its start-up.
  // getCompileCacheDir returns the subfolder for this version of Node, so we pass its parent.
  const compiled = getCompileCacheDir();
  const env =
    compiled === undefined ? process.env : { ...process.env, NODE_COMPILE_CACHE: dirname(compiled) };
  return new Worker(file, { env, ...options });
}

function identifyOwnFile(): string | undefined {
  try {
    const { ino, size, mtimeMs } = statSync(import.meta.filename);
    return `${ino} ${size} ${mtimeMs}`;
  } catch {
    return undefined;
  }
}
