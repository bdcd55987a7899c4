import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { write } from "#scripts/package/files.ts";
import { findRequiredGlibc } from "#scripts/package/requirements.ts";
import { copyRunningNode } from "#scripts/package/running-node.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

const LICENSE = "Node.js is licensed for use as follows:\n\nthe terms";
const LINK = "The licence of this version is at https://github.com/nodejs/node/blob/v26.1.2/LICENSE\n";

const formatHeader = (minor: number): Record<string, string> => ({
  "include/node/node_version.h": `#define NODE_MAJOR_VERSION 26\n#define NODE_MINOR_VERSION ${minor}\n#define NODE_PATCH_VERSION 2\n`,
});

/** Copies a Node 26.1.2 from a prefix that also has these files. */
function copyFrom(files: Readonly<Record<string, string>>): {
  origin: string;
  read: (file: string) => string;
} {
  const prefix = createTemporaryFolder();
  for (const [file, text] of Object.entries({ "bin/node": "the binary", ...files }))
    write(join(prefix, file), text);
  const node = { execPath: join(prefix, "bin/node"), version: "v26.1.2" };
  const { folder, origin } = copyRunningNode(createTemporaryFolder(), node);
  return { origin, read: (file) => readFileSync(join(folder, file), "utf8") };
}

test("the origin of a copied Node has its hash, but neither its path nor the claim to be official", () => {
  const { origin, read } = copyFrom({});
  expect(read("bin/node")).toBe("the binary");
  expect(origin).toBe(`copied from the build machine, SHA-256 ${hash("sha256", "the binary")}`);
});

test.for([
  ["the official archive", { LICENSE }],
  ["a distribution's package", { "share/doc/nodejs/LICENSE": LICENSE }],
  ["a prefix with another program's licence", { LICENSE: "GPL", "share/licenses/nodejs/LICENSE": LICENSE }],
] as const)("a package has the licence of a Node from %s", ([, files]) => {
  expect(copyFrom({ ...formatHeader(1), ...files }).read("LICENSE")).toBe(LICENSE);
});

test.for([
  ["there is none", formatHeader(1)],
  ["the one nearby is another program's", { ...formatHeader(1), LICENSE: "MIT", "bin/LICENSE.txt": "BUSL" }],
  ["the one nearby is another version's", { ...formatHeader(0), LICENSE }],
  ["the version of the one nearby is unknown", { LICENSE }],
  ["a folder has its name", { ...formatHeader(1), "LICENSE/other": LICENSE }],
] as const)("a package links to Node's licence if %s", ([, files]) => {
  expect(copyFrom(files).read("LICENSE")).toBe(LINK);
});

test.for([
  [["GLIBC_2.2.5", "GLIBC_2.34", "GLIBC_2.9", "GLIBCXX_3.4.29", "GLIBC_PRIVATE"], "2.34"],
  [["GLIBC_2.34", "GLIBC_ABI_DT_RELR"], "2.36"],
] as const)("binaries that ask for %s need glibc %s", ([symbolVersions, glibc]) => {
  expect(findRequiredGlibc(symbolVersions)).toBe(glibc);
});
