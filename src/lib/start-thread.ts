/** Starts worker threads. A thread's file must be in the same folder as the file that starts it. */
import { getCompileCacheDir } from "node:module";
import { dirname } from "node:path";
import { Worker, type WorkerOptions } from "node:worker_threads";
import { checkInstallation, pinFile } from "./installation.ts";

/**
 * Call it while the module loads. It pins the thread's file, so that a later start never runs another version's code.
 * @param callerUrl `import.meta.url` of the caller.
 * @param name The file's name without the extension, which is .ts in the sources and .js in the build.
 * @returns A function that starts the thread, or throws InstallationChangedError.
 */
export function threadStarter(callerUrl: string, name: string): (options: WorkerOptions) => Worker {
  const file = new URL(callerUrl.replace(/[^/]+(\.\w+)(\?.*)?$/, `${name}$1`));
  // Built files import each other by content hash, so this file vouches for its imports.
  const checkFile = pinFile(file);
  return (options) => {
    checkInstallation();
    checkFile();
    return startThread(file, options);
  };
}

function startThread(file: URL, options: WorkerOptions): Worker {
  // A thread uses the compile cache only if its environment names it, and compiling would dominate its start-up.
  // getCompileCacheDir returns the subfolder for this version of Node, so we pass its parent.
  const compiled = getCompileCacheDir();
  const env =
    compiled === undefined ? process.env : { ...process.env, NODE_COMPILE_CACHE: dirname(compiled) };
  return new Worker(file, { env, ...options });
}
