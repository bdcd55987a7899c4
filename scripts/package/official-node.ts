/**
 * The Node of a release. An archive counts as official if it has the hash in pinned-node.json, which comes from the
 * checksums that the Node project signs. So it does not matter which server or person the archive came from.
 */
import { hash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { UsageError } from "#lib/errors.ts";
import pinned from "../setup/pinned-node.json" with { type: "json" };
import { run, write } from "./files.ts";

export interface OfficialNode {
  readonly url: string;
  readonly sha256: string;
}

const TEST_BUILD_ADVICE = "use --test-build for packages that are only for tests";

/** Returns the pinned official Node for a platform such as `linux-x64`. */
export function getOfficialNode(platform: string): OfficialNode {
  const { version, official } = pinned;
  const sha256 = (official as Readonly<Record<string, string>>)[platform];
  if (sha256 === undefined)
    throw new UsageError(
      `no official Node is pinned for ${platform}; add it to scripts/setup/pinned-node.json`,
    );
  return { url: `https://nodejs.org/dist/v${version}/node-v${version}-${platform}.tar.gz`, sha256 };
}

/**
 * Unpacks `bin/node` and `LICENSE` into a new folder, and returns it. There is no cache, so every run checks the hash.
 * @param file A copy of the archive. If it is empty, the archive is downloaded.
 */
export async function unpackOfficialNode(node: OfficialNode, file: string, folder: string): Promise<string> {
  if (file !== "" && !existsSync(file))
    throw new UsageError(`--node-archive ${file} does not exist; download ${node.url}`);
  const content = file === "" ? await download(node.url) : readFileSync(file);
  const actual = hash("sha256", content);
  if (actual !== node.sha256)
    throw new UsageError(
      `${file || "the download"} is not the official Node, because its SHA-256 is ${actual} instead of ${node.sha256}; ` +
        `pass a new copy of ${node.url} with --node-archive, or ${TEST_BUILD_ADVICE}`,
    );

  const archive = join(folder, "node.tar.gz");
  write(archive, content);
  const members = ["bin/node", "LICENSE"].map((path) => `${basename(node.url, ".tar.gz")}/${path}`);
  run("tar", "-xzf", archive, "--directory", folder, "--strip-components=1", "--no-same-owner", ...members);
  return folder;
}

async function download(url: string): Promise<Buffer> {
  try {
    const response = await fetch(url);
    if (!response.ok) throw new Error(`status ${response.status}`);
    return Buffer.from(await response.arrayBuffer());
  } catch (error) {
    // fetch's own message is only "fetch failed".
    const { message } = ((error as Error).cause ?? error) as Error;
    throw new UsageError(
      `cannot download the official Node from ${url} (${message}); ` +
        `download it elsewhere and pass it with --node-archive, or ${TEST_BUILD_ADVICE}`,
    );
  }
}
