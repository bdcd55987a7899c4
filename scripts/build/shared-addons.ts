/**
 * Lets a thread use the native addons that the main thread has loaded, without reading node_modules. glibc recognizes a
 * loaded library by its path, even after an upgrade has replaced or removed the file. See src/lib/start-thread.ts.
 */
import { join } from "node:path";
import type { Plugin } from "rolldown";
import { root } from "../tools.ts";

const PREFIX = "\0shared-addon:";
const sqlite = (file: string): string =>
  `require(${JSON.stringify(join(root, "node_modules/better-sqlite3/lib", file))})`;

/** The code that turns `addon` into each package's exports. */
const EXPORTS: Readonly<Record<string, string>> = {
  "@node-rs/crc32": "addon.exports",
  "better-sqlite3": `Object.assign(${sqlite("database.js")}(() => addon.exports, false), { SqliteError: ${sqlite("sqlite-error.js")} })`,
};

const moduleOf = (name: string): string => `
  const { addons, callerUrl } = require("node:worker_threads").getEnvironmentData("installation");
  const file = addons.find((path) => path.includes("node_modules/${name}"));
  if (file === undefined) module.exports = require("node:module").createRequire(callerUrl)("${name}");
  else {
    const addon = { exports: {} };
    process.dlopen(addon, file);
    module.exports = ${EXPORTS[name]};
  }`;

export const sharedAddons: Plugin = {
  name: "shared-addons",
  resolveId: (source) => (Object.hasOwn(EXPORTS, source) ? PREFIX + source : undefined),
  load: (id) => (id.startsWith(PREFIX) ? moduleOf(id.slice(PREFIX.length)) : undefined),
};
