/**
 * Bundles the JavaScript of the packages with native code, and loads their addons directly. If an addon is not in the
 * expected place, its package is loaded as usual.
 */
import { join } from "node:path";
import type { Plugin } from "rolldown";
import { root } from "../tools.ts";

const PREFIX = "\0native-addon:";
const inner = (file: string): string => `require(${JSON.stringify(join(root, "node_modules", file))})`;

interface NativePackage {
  /** The addon for Linux with glibc, below node_modules. `ARCH` stands for the processor. */
  readonly file: string;
  /** The code that turns `addon` into the package's exports. */
  readonly exports: string;
}

const PACKAGES: Readonly<Record<string, NativePackage>> = {
  "@node-rs/bcrypt": {
    file: "@node-rs/bcrypt-linux-ARCH-gnu/bcrypt.linux-ARCH-gnu.node",
    exports: `${inner("@node-rs/bcrypt/api.cjs")}(addon)`,
  },
  "@node-rs/crc32": { file: "@node-rs/crc32-linux-ARCH-gnu/crc32.linux-ARCH-gnu.node", exports: "addon" },
  "better-sqlite3": {
    file: "better-sqlite3/prebuilds/linux-ARCH.node",
    exports: `Object.assign(${inner("better-sqlite3/lib/database.js")}(() => addon, false), { SqliteError: ${inner("better-sqlite3/lib/sqlite-error.js")} })`,
  },
};

export const NATIVE_PACKAGES: readonly string[] = Object.keys(PACKAGES);

/**
 * For servers. The packages' own loaders slow down every start. The allocator in two of the addons would also take
 * a huge page of 2 MB each, unless its variable forbids that.
 */
export const serverAddons: Plugin = pluginOf(
  (name, { file, exports }) => `
  const load = process.getBuiltinModule("node:module").createRequire(import.meta.url);
  let addon;
  process.env.MIMALLOC_ALLOW_THP ??= "0";
  try {
    const isGlibc = process.getBuiltinModule("node:fs").readFileSync("/proc/self/maps", "latin1").includes("/libc.so.6");
    if (isGlibc) addon = load("../node_modules/${file}".replaceAll("ARCH", process.arch));
  } catch {}
  module.exports = addon === undefined ? load("${name}") : ${exports};`,
);

/**
 * Lets a thread use the addons that the main thread has loaded, without reading node_modules. glibc recognizes a loaded
 * library by its path, even after an upgrade has replaced or removed the file. See src/lib/start-thread.ts.
 */
export const threadAddons: Plugin = pluginOf(
  (name, { exports }) => `
  const { addons, callerUrl } = require("node:worker_threads").getEnvironmentData("installation");
  const file = addons.find((path) => path.includes("node_modules/${name}"));
  if (file === undefined) module.exports = require("node:module").createRequire(callerUrl)("${name}");
  else {
    const loaded = { exports: {} };
    process.dlopen(loaded, file);
    const addon = loaded.exports;
    module.exports = ${exports};
  }`,
);

function pluginOf(moduleOf: (name: string, native: NativePackage) => string): Plugin {
  return {
    name: "native-addons",
    resolveId: (source) => (Object.hasOwn(PACKAGES, source) ? PREFIX + source : undefined),
    load(id) {
      const name = id.slice(PREFIX.length);
      const native = id.startsWith(PREFIX) ? PACKAGES[name] : undefined;
      return native && moduleOf(name, native);
    },
  };
}
