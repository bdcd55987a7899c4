/** Threads of our own: the file of each lies beside the file that starts it. */
import { getCompileCacheDir } from "node:module";
import { dirname } from "node:path";
import { Worker, type WorkerOptions } from "node:worker_threads";
import { checkInstallation, pinFile } from "./installation.ts";

/**
 * Call it while the module loads. It pins the thread's file, so that a later start never runs another version's code.
 * @param beside `import.meta.url` of the caller.
 * @param name Of the file, without its ending: the sources are .ts, what is published is .js.
 * @returns A function that starts the thread, or throws InstallationChangedError.
 */
export function threadStarter(beside: string, name: string): (options: WorkerOptions) => Worker {
  const file = new URL(beside.replace(/[^/]+(\.\w+)(\?.*)?$/, `${name}$1`));
  // Built files import each other by content hash, so this file vouches for its imports.
  const checkFile = pinFile(file);
  return (options) => {
    checkInstallation();
    checkFile();
    return startThread(file, options);
  };
}

function startThread(file: URL, options: WorkerOptions): Worker {
  // A thread looks for compiled code only where its environment says so; to compile a few files again takes it longer than
  // all else that it does at its start. The folder below is of this version of Node.
  const compiled = getCompileCacheDir();
  const env =
    compiled === undefined ? process.env : { ...process.env, NODE_COMPILE_CACHE: dirname(compiled) };
  return new Worker(file, { env, ...options });
}
