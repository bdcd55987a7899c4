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

/** Check `isUpgraded` first. The first two parameters are those of `locateSibling`. */
export function startThread(callerUrl: string, name: string, options: WorkerOptions): Worker {
  return new Worker(locateSibling(callerUrl, name), { env: withCompileCache(process.env), ...options });
}

/**
 * @param callerUrl `import.meta.url` of the caller.
 * @param name The file's name without the extension, which is .ts in the sources and .js in the build.
 */
export function locateSibling(callerUrl: string, name: string): URL {
  return new URL(callerUrl.replace(/[^/]+(\.\w+)(\?.*)?$/, `${name}$1`));
}

/** A thread or a child uses the compile cache only if its environment names it, and compiling would dominate its start-up. */
export function withCompileCache(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  // getCompileCacheDir returns the subfolder for this version of Node, so we pass its parent.
  const compiled = getCompileCacheDir();
  return compiled === undefined ? env : { ...env, NODE_COMPILE_CACHE: dirname(compiled) };
}

function identifyOwnFile(): string | undefined {
  try {
    const { ino, size, mtimeMs } = statSync(import.meta.filename);
    return `${ino} ${size} ${mtimeMs}`;
  } catch {
    return undefined;
  }
}
