/** The programs of a test build. They come from Debian and conda-forge, so the build needs no access to their makers' sites. */
import { existsSync, globSync, readFileSync, realpathSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, join } from "node:path";
import { root } from "../tools.ts";
import { copy, listLibraries, write } from "./files.ts";

type Fetch = (stage: string) => Promise<string>;
const require = createRequire(import.meta.url);
const { fetchUnofficialNode } = require("../setup/fetch-node.cjs") as { fetchUnofficialNode: Fetch };
const { withLock } = require("../setup/lock.cjs") as { withLock: (work: Fetch) => Promise<string> };
const { exitWithError } = require("../setup/run.cjs") as { exitWithError: (error: unknown) => never };

/** `.ci/install` creates these, as do the commands of `listMissingTestPrograms`. */
const DEBIAN = join(root, ".cache/etcd-3.5/root");
const CONDA = join(root, ".cache/conda");
const RCLONE = join(CONDA, "bin/rclone");

type CondaRecord = Readonly<Record<"name" | "license" | "extracted_package_dir", string>>;

/**
 * Returns a folder with Node's `bin` and `LICENSE`.
 * @param folder A new folder to work in.
 */
export async function prepareTestNode(folder: string): Promise<string> {
  const source = realpathSync(await withLock(fetchUnofficialNode).catch(exitWithError));
  if (!existsSync(join(source, "conda-meta"))) return source;
  const node = join(source, "bin/node");
  copy(node, join(folder, "bin/node"));
  // conda-forge's Node is split into shared libraries, which it also finds in a folder `lib` next to itself.
  for (const library of listLibraries([node]))
    if (library.startsWith(source)) copy(library, join(folder, "bin/lib", basename(library)));
  write(join(folder, "LICENSE"), readCondaLicenses(source, "*"));
  return folder;
}

/** Returns the commands that fetch whatever `copyTestPrograms` still lacks. They work in the clone, without root. */
export function listMissingTestPrograms(): readonly string[] {
  const action = existsSync(join(CONDA, "conda-meta")) ? "install" : "create";
  const commands = [
    [DEBIAN, "sh scripts/fetch-etcd.sh"],
    [RCLONE, `micromamba ${action} -y -p "$PWD/.cache/conda" --override-channels -c conda-forge rclone`],
  ] as const;
  return commands.filter(([path]) => !existsSync(path)).map(([, command]) => command);
}

/** Copies etcd, etcdctl, rclone and their licences to a file system whose root is `target`. */
export function copyTestPrograms(target: string): void {
  for (const file of ["usr/bin/etcd", "usr/bin/etcdctl"]) copy(join(DEBIAN, file), join(target, file));
  copy(join(DEBIAN, "usr/share/doc/etcd-server/copyright"), join(target, "usr/share/doc/etcd/copyright"));
  copy(RCLONE, join(target, "usr/bin/rclone"));
  write(join(target, "usr/share/doc/rclone/copyright"), readCondaLicenses(CONDA, "rclone-*"));
}

/** micromamba leaves the texts in its cache. If that has been cleaned, the result only names the licences. */
function readCondaLicenses(prefix: string, pattern: string): string {
  const parts = globSync(`conda-meta/${pattern}.json`, { cwd: prefix }).flatMap((path) => {
    const record = JSON.parse(readFileSync(join(prefix, path), "utf8")) as CondaRecord;
    const texts = globSync(`${record.extracted_package_dir}/info/licenses/**/*`)
      .filter((file) => statSync(file).isFile())
      .map((file) => readFileSync(file, "utf8"));
    return [`conda-forge's ${record.name}: ${record.license}\n`, ...texts];
  });
  return parts.join("\n");
}
