/** `npm run package`: writes the archive, the .deb and the container image for this machine's processor. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { UsageError } from "#lib/errors.ts";
import { choice, describeFlags, integer, text } from "#lib/flags/flags.ts";
import { parseFlags, refuseArguments } from "#lib/flags/parse.ts";
import { VERSION } from "#lib/version.ts";
import { writeArchive } from "./package/archive.ts";
import { writeDeb } from "./package/deb.ts";
import { ARCHITECTURE } from "./package/files.ts";
import { writeImage } from "./package/image.ts";
import { assembleImageRoot } from "./package/image-root.ts";
import { assembleTree } from "./package/tree.ts";
import { runMain } from "./run-main.ts";

const { fetchNode } = createRequire(import.meta.url)("./setup/fetch-node.cjs") as { fetchNode: () => string };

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
    "node-folder": text("A Node installation to include instead of the pinned Node", "", "DIR"),
  },
} as const;

const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function main(argv: readonly string[]): Promise<number> {
  const { values, rest, help } = parseFlags(FLAGS, argv, process.env, PREFIX);
  if (help) {
    print(`npm run package -- [FLAGS]\n\n${describeFlags(FLAGS, PREFIX)}`);
    return 0;
  }
  refuseArguments(rest);
  const { only, output, compression, nodeFolder } = values;
  if (process.platform !== "linux")
    throw new UsageError(`cannot package on ${process.platform}; use Linux, npm pack or the Dockerfile`);
  if (only !== "archive" && !existsSync("/etc/debian_version"))
    throw new UsageError("the .deb and the image need Debian or Ubuntu; use --only archive");

  process.umask(0o022);
  mkdirSync(output, { recursive: true });
  const stage = mkdtempSync(resolve(output, ".stage-"));
  process.on("exit", () => rmSync(stage, { recursive: true }));
  const tree = await assembleTree(join(stage, "tree"), VERSION, nodeFolder === "" ? fetchNode() : nodeFolder);
  if (only === "rootfs") assembleImageRoot(tree, cleared(join(output, "rootfs")));
  for (const [format, name, write] of [
    ["archive", `quorate-${VERSION}-linux-${ARCHITECTURE}.tar.gz`, writeArchive],
    ["deb", `quorate_${VERSION}_${ARCHITECTURE}.deb`, writeDeb],
    ["image", `quorate-${VERSION}-image-${ARCHITECTURE}.tar`, writeImage],
  ] as const) {
    if (only !== "all" && only !== format) continue;
    const file = cleared(join(output, name));
    write(tree, join(stage, format), file, compression);
    print(`${file}: ${(statSync(file).size / 1e6).toFixed(1)} MB`);
  }
  return 0;
}

/** Removes the result of an earlier run. */
function cleared(path: string): string {
  rmSync(path, { recursive: true, force: true });
  return path;
}

await runMain("package", main);
