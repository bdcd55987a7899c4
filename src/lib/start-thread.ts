/** Starts worker threads. A thread's file must be in the same folder as the file that starts it. */
import { readFileSync } from "node:fs";
import { createRequire, getCompileCacheDir } from "node:module";
import { dirname } from "node:path";
import { setEnvironmentData, Worker, type WorkerOptions } from "node:worker_threads";

/**
 * Call it while the module loads. It reads a built thread's code now, so that the thread can start after an upgrade.
 * @param callerUrl `import.meta.url` of the caller.
 * @param name The file's name without the extension, which is .ts in the sources and .js in the build.
 * @returns A function that starts the thread.
 */
export function threadStarter(callerUrl: string, name: string): (options: WorkerOptions) => Worker {
  const file = new URL(callerUrl.replace(/[^/]+(\.\w+)(\?.*)?$/, `${name}$1`));
  if (file.pathname.endsWith(".ts")) return (options) => startFromSources(file, options);
  const code = readFileSync(file);
  return (options) => {
    // The code imports nothing but native addons, which scripts/build/native-addons.ts takes from this list.
    const addons = Object.keys(createRequire(callerUrl).cache).filter((path) => path.endsWith(".node"));
    setEnvironmentData("installation", { addons, callerUrl });
    return new Worker(`(() => {${code.toString()}\n})()`, { ...options, eval: true });
  };
}

/** Whether a thread can still load its native addons after an upgrade has replaced them, which only glibc guarantees. */
export function canStartThreadsLate(): boolean {
  try {
    return readFileSync("/proc/self/maps", "latin1").includes("/libc.so.6");
  } catch {
    return false;
  }
}

function startFromSources(file: URL, options: WorkerOptions): Worker {
  // A thread uses the compile cache only if its environment names it, and compiling would dominate its start-up.
  // getCompileCacheDir returns the subfolder for this version of Node, so we pass its parent.
  const compiled = getCompileCacheDir();
  const env =
    compiled === undefined ? process.env : { ...process.env, NODE_COMPILE_CACHE: dirname(compiled) };
  return new Worker(file, { env, ...options });
}
