/** The self-contained installation that the archive, the .deb and the image share. */
import { existsSync, globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { readLock } from "../complete-lock.ts";
import { licenseOf } from "../license-of.ts";
import { root } from "../tools.ts";
import { copy, link, linkFolder, write } from "./files.ts";

export interface Tree {
  readonly folder: string;
  readonly version: string;
}

/** The place where `bin/quorate` looks for its Node. */
export const RUNTIME = "node_modules/node/bin/node";
export const CURRENT = "/opt/quorate/current";

const LOADABLE = /\.(?:[cm]?js|json|node)$/;
/** Folders of dependencies that Node never loads, and binaries for other systems. */
const UNUSED = new RegExp(
  `/(?:tests?|benchmarks?|examples?|deps|yaml/browser)/|-musl/|/prebuilds/(?!linux-${process.arch}\\.)`,
);

/** Copies the files that npm publishes, the code of their dependencies, and Node. */
export function assembleTree(folder: string, version: string): Tree {
  const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { files: string[] };
  const dependencies = Object.entries(readLock().packages)
    .filter(([path, { dev }]) => path !== "" && dev !== true && existsSync(join(root, path)))
    .map(([path]) => path);
  const code = filesIn(dependencies).filter((file) => LOADABLE.test(file) && !UNUSED.test(file));
  for (const file of [...filesIn(manifest.files), ...code, RUNTIME])
    copy(join(root, file), join(folder, file));
  write(join(folder, "package.json"), JSON.stringify({ ...manifest, version }, undefined, 2));

  const runtime = `node_modules/node/node_modules/node-linux-${process.arch}`;
  const bundled = readFileSync(join(root, "dist/licenses.txt"), "utf8");
  const copied = [...dependencies, runtime]
    .map((path) => licenseOf(join(root, path)))
    .filter((text) => !bundled.includes(text));
  write(join(folder, "THIRD-PARTY-LICENSES"), [bundled, ...copied].join("\n"));
  return { folder, version };
}

/** Puts the tree and the `quorate` command in a file system whose root is `target`. */
export function installTree({ folder, version }: Tree, target: string): void {
  linkFolder(folder, join(target, "opt/quorate", version));
  link(version, join(target, CURRENT));
  link(`${CURRENT}/bin/quorate`, join(target, "usr/bin/quorate"));
}

/** Returns the paths of the runtime and the native addons. */
export function binariesOf({ folder }: Tree): string[] {
  return [RUNTIME, ...globSync("**/*.node", { cwd: folder })].map((file) => join(folder, file));
}

function filesIn(patterns: readonly string[]): string[] {
  const all = patterns.flatMap((pattern) => [pattern, `${pattern}/**`]);
  return globSync(all, { cwd: root }).filter((file) => statSync(join(root, file)).isFile());
}
