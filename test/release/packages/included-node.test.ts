/** Which Node `npm run package` includes, and what the packages say about it. No build here has a network. */
import { hash } from "node:crypto";
import { globSync, readdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { VERSION } from "#lib/version.ts";
import { ARCHITECTURE, listLibraries, run, write } from "#scripts/package/files.ts";
import { listDebianLibraries } from "#scripts/package/requirements.ts";
import { PREVIOUS_RELEASE, packageOffline, requireFittingNode } from "#test/release/guides/type-on-server.ts";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";

const DEB = `quorate_${VERSION}_${ARCHITECTURE}.deb`;
const NO_DOWNLOAD = /cannot download https:\/\/nodejs\.org\/.*--node-archive/;

const open = (context: TestContext): Lab =>
  openLab(context, requireBoth(namespaces, findProgram("dpkg-deb")))[0];

function build(
  lab: Lab,
  flags: readonly string[],
  env = {},
  node = process.execPath,
): ReturnType<Lab["run"]> {
  const args = packageOffline(flags).map((word) => (word === process.execPath ? node : word));
  return lab.run("unshare", args, { env, patienceMs: LONG_WAIT_TIMEOUT_MS });
}

/** Returns a PATH on which ldd is this script. */
function replaceLdd(lab: Lab, script: string): { PATH: string } {
  write(join(lab.dir, "bin/ldd"), `#!/bin/sh\n${script}\n`, 0o755);
  return { PATH: `${join(lab.dir, "bin")}:${process.env["PATH"]}` };
}

test("the three packages include the running Node and name it, whatever LD_LIBRARY_PATH says", async (context) => {
  requireFittingNode(context);
  const lab = open(context);
  const [library = ""] = listLibraries([process.execPath]).filter((file) => file.endsWith("/libm.so.6"));
  symlinkSync(library, join(lab.dir, "libm.so.6"));
  expect(await build(lab, [], { LD_LIBRARY_PATH: lab.dir })).toMatchObject({ code: 0 });

  const packages = join(lab.dir, "packages");
  const image = `quorate-${VERSION}-image-${ARCHITECTURE}.tar`;
  const archive = `quorate-${VERSION}-linux-${ARCHITECTURE}.tar.gz`;
  expect(readdirSync(packages).toSorted()).toEqual([image, archive, DEB]);
  const unpack = `mkdir -p archive/opt/quorate image; dpkg-deb --extract packages/${DEB} deb
    tar -xf packages/${archive} -C archive/opt/quorate; tar -xf packages/${image} -C image
    tar -xf image/$(grep -o 'blobs[^"]*' image/manifest.json | tail -1) -C image`;
  await lab.ok("sh", ["-ec", unpack]);

  const sha256 = hash("sha256", readFileSync(process.execPath));
  const named = new RegExp(
    `Node ${process.version} \\(copied from the build machine[^/]*, SHA-256 ${sha256}\\)`,
  );
  expect(run("dpkg-deb", "--field", join(packages, DEB), "Description")).toMatch(named);
  for (const format of ["archive", "deb", "image"]) {
    const read = (file: string): Buffer => readFileSync(join(lab.dir, format, "opt/quorate", VERSION, file));
    expect(hash("sha256", read("node_modules/.bin/node"))).toBe(sha256);
    const [heading, , license] =
      String(read("THIRD-PARTY-LICENSES"))
        .split(/^== (?=Node v)/m)[1]
        ?.split("\n") ?? [];
    expect(heading).toMatch(named);
    expect(license).toMatch(new RegExp(`^Node.js is licensed|/blob/${process.version}/LICENSE$`));
  }
  expect(readdirSync(join(lab.dir, "image/tmp"))).toEqual([]);
  // docs/start/install.md gives these two minimums.
  expect(run("dpkg-deb", "--field", join(packages, DEB), "Depends")).toContain(
    "libc6 (>= 2.34), libstdc++6 (>= 11",
  );
});

test("the .deb depends on newer libraries if its Node was compiled for them", (context) => {
  open(context);
  const [libc, libstdcxx] = listDebianLibraries([
    "GLIBC_2.38",
    "GLIBC_2.4",
    "GLIBCXX_3.4.30",
    "GLIBCXX_3.4.21",
  ]);
  expect([libc, libstdcxx]).toEqual(["libc6 (>= 2.38)", "libstdc++6 (>= 12)"]);
});

test.for([[[]], [["--test-build"]]])(
  "with the flags %j, a Node with a shared libnode is replaced by a download",
  async ([flags = []], context) => {
    const lab = open(context);
    const env = replaceLdd(
      lab,
      "echo 'libnode.so.147 => /lib/libnode.so.147 (0x1)'; echo 'libc.so.6 => /lib/libc.so.6 (0x2)'",
    );
    const { code, output } = await build(lab, flags, env);
    expect(output).toContain(
      `downloading the official Node, because ${process.execPath} needs libnode.so.147`,
    );
    expect([code, output]).toEqual([2, expect.stringMatching(NO_DOWNLOAD)]);
  },
);

test("only a test build includes conda-forge's Node, with its libraries and their licences", async (context) => {
  const [node] = globSync(join(PREVIOUS_RELEASE, ".cache/node/*-conda-forge/bin/node"));
  if (node === undefined) context.skip("run scripts/build-previous-release.sh with micromamba");
  const lab = open(context);
  expect(await build(lab, ["--only=deb"], {}, node)).toMatchObject({
    code: 2,
    output: expect.stringMatching(NO_DOWNLOAD),
  });
  expect(await build(lab, ["--only=deb", "--test-build"], {}, node)).toMatchObject({ code: 0 });

  const deb = join(lab.dir, "packages", DEB.replace(VERSION, `${VERSION}-test`));
  expect(run("dpkg-deb", "--field", deb)).toMatch(
    /^Version: \S+~test$[^]*conda environment; this is a test build/m,
  );
  run("dpkg-deb", "--extract", deb, join(lab.dir, "deb"));
  const tree = join(lab.dir, "deb/opt/quorate/current");
  expect(run(join(tree, "bin/quorate"), "version")).toBe(`quorate ${VERSION}-test`);
  expect(run("ldd", join(tree, "node_modules/.bin/node"))).not.toContain("conda-forge");
  expect(readFileSync(join(tree, "THIRD-PARTY-LICENSES"), "utf8")).toMatch(/^conda package openssl /m);
});

test.for([
  [["--official-node"], NO_DOWNLOAD],
  [[`--node-archive=${process.execPath}`], /is not the official Node/],
  [[`--node-archive=${process.execPath}`, "--test-build"], /is not the official Node/],
] as const)("%j never falls back to the running Node", async ([flags, message], context) => {
  const lab = open(context);
  expect(await build(lab, flags)).toMatchObject({ code: 2, output: expect.stringMatching(message) });
  expect(readdirSync(join(lab.dir, "packages"))).toEqual([]);
});

test.for([
  ["image", /cannot download https:\/\/github\.com\/etcd-io\/.*--test-build/],
  ["deb", /--only deb writes no image/],
] as const)(
  "--etcd-image fails with --only %s if it cannot write that image",
  async ([format, message], context) => {
    requireFittingNode(context);
    const outcome = await build(open(context), ["--etcd-image", `--only=${format}`]);
    expect(outcome).toMatchObject({ code: 2, output: expect.stringMatching(message) });
  },
);

test("a package that could not be finished is not left under its name", async (context) => {
  requireFittingNode(context);
  const lab = open(context);
  const halfDone = '#!/bin/sh\nfor file; do :; done; echo half > "$file"; exit 1\n';
  write(join(lab.dir, "bin/dpkg-deb"), halfDone, 0o755);
  const PATH = `${join(lab.dir, "bin")}:${process.env["PATH"]}`;
  expect(await build(lab, ["--only=deb"], { PATH })).toMatchObject({ code: 1 });
  expect(readdirSync(join(lab.dir, "packages"))).toEqual([]);
});

test("packaging explains that it cannot run on a system with musl", async (context) => {
  const lab = open(context);
  const outcome = await build(lab, [], replaceLdd(lab, "echo 'musl libc (x86_64)' >&2; exit 1"));
  expect(outcome).toMatchObject({ code: 2, output: expect.stringContaining("the packages need glibc") });
});
