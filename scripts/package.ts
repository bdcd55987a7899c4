/** `npm run package`: writes the archive, the .deb and the container image for this machine's processor. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { UsageError } from "#lib/errors.ts";
import { boolean, choice, describeFlags, integer, text } from "#lib/flags/flags.ts";
import { checkNoArguments, parseFlags } from "#lib/flags/parse.ts";
import { VERSION } from "#lib/version.ts";
import { writeArchive } from "./package/archive.ts";
import { writeDeb } from "./package/deb.ts";
import { ARCHITECTURE } from "./package/files.ts";
import { writeImage } from "./package/image.ts";
import { assembleImageRoot } from "./package/image-root.ts";
import { getOfficialNode, unpackOfficialNode } from "./package/official-node.ts";
import { assembleTree, TEST_SUFFIX } from "./package/tree.ts";
import { runMain } from "./run-main.ts";

type Fetch = (stage: string) => Promise<string>;
const require = createRequire(import.meta.url);
const { fetchNpmCopy } = require("./setup/fetch-node.cjs") as { fetchNpmCopy: Fetch };
const { withLock } = require("./setup/lock.cjs") as { withLock: (work: Fetch) => Promise<string> };
const { exitWithError } = require("./setup/run.cjs") as { exitWithError: (error: unknown) => never };

const PREFIX = "PACKAGE_";
const FLAGS = {
  Packaging: {
    only: choice(
      "The format to write; rootfs is the image's files",
      ["all", "archive", "deb", "image", "rootfs"],
      "all",
    ),
    output: text("The folder for the packages", "release", "DIR"),
    compression: integer("The gzip level; 0 is fastest", 6, 0, 9),
    "node-archive": text("A copy of the official Node archive, to use instead of downloading it", "", "FILE"),
    "test-build": boolean(`Include a third party's copy of Node, and add ${TEST_SUFFIX} to the version`),
  },
} as const;

const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function main(argv: readonly string[]): Promise<number> {
  const { values, rest, help } = parseFlags(FLAGS, argv, process.env, PREFIX);
  if (help) {
    print(`npm run package -- [FLAGS]\n\n${describeFlags(FLAGS, PREFIX)}`);
    return 0;
  }
  checkNoArguments(rest);
  const { only, output, compression, nodeArchive, testBuild } = values;
  if (testBuild && nodeArchive !== "")
    throw new UsageError("a test build does not use --node-archive; leave out one of the two flags");
  if (process.platform !== "linux")
    throw new UsageError(`cannot package on ${process.platform}; use Linux, npm pack or the Dockerfile`);
  if (only !== "archive" && !existsSync("/etc/debian_version"))
    throw new UsageError("the .deb and the image need Debian or Ubuntu; use --only archive");

  process.umask(0o022);
  mkdirSync(output, { recursive: true });
  const stage = mkdtempSync(resolve(output, ".stage-"));
  process.on("exit", () => rmSync(stage, { recursive: true }));
  // The version is in every file name, folder, tag and log, so a test build cannot be mistaken for a release.
  const version = testBuild ? VERSION + TEST_SUFFIX : VERSION;
  const nodeFolder = testBuild
    ? await withLock(fetchNpmCopy).catch(exitWithError)
    : await unpackOfficialNode(getOfficialNode(`linux-${process.arch}`), nodeArchive, join(stage, "node"));
  const tree = await assembleTree(join(stage, "tree"), version, nodeFolder);
  if (only === "rootfs") assembleImageRoot(tree, clearPath(join(output, "rootfs")));
  for (const [format, name, write] of [
    ["archive", `quorate-${version}-linux-${ARCHITECTURE}.tar.gz`, writeArchive],
    ["deb", `quorate_${version}_${ARCHITECTURE}.deb`, writeDeb],
    ["image", `quorate-${version}-image-${ARCHITECTURE}.tar`, writeImage],
  ] as const) {
    if (only !== "all" && only !== format) continue;
    const file = clearPath(join(output, name));
    write(tree, join(stage, format), file, compression);
    print(`${file}: ${(statSync(file).size / 1e6).toFixed(1)} MB`);
  }
  return 0;
}

/** Removes the result of an earlier run, and returns the path. */
function clearPath(path: string): string {
  rmSync(path, { recursive: true, force: true });
  return path;
}

await runMain("package", main);
