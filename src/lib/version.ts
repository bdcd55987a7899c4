/** The version of this package, from its package.json. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { PACKAGE_FOLDER } from "./files/package-folder.ts";

const manifest = JSON.parse(readFileSync(join(PACKAGE_FOLDER, "package.json"), "utf8")) as {
  readonly version: string;
};

export const VERSION = manifest.version;
