/** Starts worker threads. A thread's file must be in the same folder as the file that starts it. */
import { statSync } from "node:fs";
import { getCompileCacheDir } from "node:module";
import { dirname } from "node:path";
import { Worker, type WorkerOptions } from "node:worker_threads";

/**
 * Every Node process that we start gets this flag, as from `bin/quorate`. Without it, SIGUSR1 opens Node's debugger,
 * through which every local user can run code in the process.
 */
export const NO_DEBUGGER_FLAG = "--disable-sigusr1";

const INSTALLED = identifyOwnFile();

/**
 * Whether quorate's files have been replaced or removed since this process started. A new thread would then load another
 * version's code and native addons, or none, so its work must be done on the main thread.
 */
export function isUpgraded(): boolean {
  return identifyOwnFile() !== INSTALLED;
}

/** Starts a worker thread. Check `isUpgraded` first. `callerUrl` and `name` are passed to `locateSibling`. */
export function startThread(callerUrl: string, name: string, options: WorkerOptions): Worker {
  return new Worker(locateSibling(callerUrl, name), { env: withCompileCache(process.env), ...options });
}

/**
 * Returns the URL of a file in the caller's folder.
 * @param callerUrl `import.meta.url` of the caller.
 * @param name The file's name without the extension, which is .ts in the sources and .js in the build.
 */
export function locateSibling(callerUrl: string, name: string): URL {
  return new URL(callerUrl.replace(/[^/]+(\.\w+)(\?.*)?$/, `${name}$1`));
}

/**
 * Adds the compile cache to an environment. A thread or a child process only uses the cache if its environment names
 * it, and without the cache, compiling would dominate its start-up time.
 */
export function withCompileCache(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  // getCompileCacheDir returns the subfolder for this version of Node, so we pass its parent.
  const compiled = getCompileCacheDir();
  if (compiled === undefined) return env;
  return { ...env, NODE_COMPILE_CACHE: dirname(compiled), NODE_COMPILE_CACHE_PORTABLE: "1" };
}

function identifyOwnFile(): string | undefined {
  try {
    const { ino, size, mtimeMs } = statSync(new URL(import.meta.url));
    return `${ino} ${size} ${mtimeMs}`;
  } catch {
    return undefined;
  }
}
