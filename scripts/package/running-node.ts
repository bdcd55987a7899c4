/** Copies the Node that runs this script, and finds out what can truthfully be said about it. */
import { spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { isFromConda, readCondaLicenses } from "./conda.ts";
import { copy, listLibraries, run, write } from "./files.ts";
import type { PackedNode } from "./tree.ts";

type NodeProcess = Pick<NodeJS.Process, "execPath" | "version">;

/** Where the official archive and the distributions' packages keep the licence, below the installation's prefix. */
const LICENSE_PATTERNS = ["LICENSE", "share/{doc,licenses}/node{,js}/LICENSE"];
const LICENSE_START = "Node.js is licensed for use as follows:";

/**
 * Copies a Node that needs nothing but its binary. It may well be an official build, but nothing on this machine can
 * prove that, so the origin has the hash that lets a reader compare. It leaves out the path, which may name a user.
 * @param folder A new folder to work in.
 */
export function copyRunningNode(folder: string, node: NodeProcess = process): PackedNode {
  const { execPath, version } = node;
  copy(execPath, join(folder, "bin/node"));
  const link = `The licence of this version is at https://github.com/nodejs/node/blob/${version}/LICENSE\n`;
  write(join(folder, "LICENSE"), findLicense(node) ?? link);
  const owner = findDebianPackage(execPath);
  const source = owner === undefined ? "the build machine" : `the build machine's package ${owner}`;
  return { folder, origin: `copied from ${source}, SHA-256 ${hash("sha256", readFileSync(execPath))}` };
}

/**
 * Copies a Node from a conda prefix, for a test build. Returns undefined for any other Node.
 * @param folder A new folder to work in.
 */
export function copyCondaNode(folder: string): PackedNode | undefined {
  const prefix = getPrefix(process);
  if (!isFromConda(prefix, "bin/node")) return undefined;
  copy(process.execPath, join(folder, "bin/node"));
  // conda-forge's Node is split into shared libraries, which it also finds in a folder `lib` next to itself.
  const libraries = listLibraries([process.execPath]).filter((file) => file.startsWith(`${prefix}/`));
  for (const library of libraries) copy(library, join(folder, "bin/lib", basename(library)));
  const files = [process.execPath, ...libraries].map((file) => relative(prefix, file));
  write(join(folder, "LICENSE"), readCondaLicenses(prefix, files));
  return { folder, origin: "copied with its libraries from the build machine's conda environment" };
}

const getPrefix = ({ execPath }: NodeProcess): string => dirname(dirname(execPath));

/**
 * In a prefix such as /usr/local, a licence may belong to another program, or to a Node that has since been overwritten.
 * The text does not name its version, so we go by the header that was installed with it.
 */
function findLicense(node: NodeProcess): string | undefined {
  const cwd = getPrefix(node);
  const readAll = (patterns: readonly string[]): string[] =>
    globSync(patterns, { cwd, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => readFileSync(join(parentPath, name), "utf8"));
  const [header = ""] = readAll(["include/node/node_version.h"]);
  const numbers = header.matchAll(/^#define NODE_(?:MAJOR|MINOR|PATCH)_VERSION (\d+)$/gm);
  if (`v${Array.from(numbers, ([, number]) => number).join(".")}` !== node.version) return undefined;
  return readAll(LICENSE_PATTERNS).find((text) => text.startsWith(LICENSE_START));
}

/** Returns the name and the version of the package that has installed a file. */
function findDebianPackage(file: string): string | undefined {
  const { status, stdout } = spawnSync("dpkg-query", ["--search", file], { encoding: "utf8" });
  const name = status === 0 ? /^(\S+): /m.exec(stdout)?.[1] : undefined;
  return name && run("dpkg-query", "--show", name).replace("\t", " ");
}
