/** The contents of the two images, and the downloads for the one with etcd. */
import { hash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import { VERSION } from "#lib/version.ts";
import { ARCHITECTURE, run, write } from "#scripts/package/files.ts";
import { unpackOfficialPrograms } from "#scripts/package/official-programs.ts";
import { buildPackages } from "#test/release/guides/type-on-server.ts";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { namespaces } from "#test/support/lab/namespace.ts";
import { ROOT, serveHttp } from "#test/unit/cli/support/command.ts";

test("the programs in both images run", async (context) => {
  const [lab] = openLab(
    context,
    requireBoth(namespaces, findProgram("rclone", [join(ROOT, ".cache/conda/bin")])),
  );
  const packages = await buildPackages(lab, "image");
  const unpack = (name: string): ((script: string) => string) => {
    const folder = join(lab.dir, name);
    mkdirSync(join(folder, "proc"), { recursive: true });
    run("tar", "-xf", join(packages, `${name}-${VERSION}-test-image-${ARCHITECTURE}.tar`), "-C", folder);
    const read = (file: string): string => readFileSync(join(folder, file), "utf8");
    const [{ Layers }] = JSON.parse(read("manifest.json")) as [{ Layers: string[] }];
    for (const layer of Layers) run("tar", "-xf", join(folder, layer), "-C", folder);
    const enter = [`--root=${folder}`, "--mount-proc", "--setuid=10001"];
    return (script) => run("unshare", ...enter, "/bin/sh", "-ec", `PATH=/usr/bin:/bin; ${script}`);
  };
  const plain = unpack("quorate");
  const withEtcd = unpack("quorate-etcd");

  for (const exec of [plain, withEtcd]) {
    expect(exec("cd /tmp; quorate version > a; tar -cf b a; rm a; sleep 0; tar -xf b; cat a")).toBe(
      `quorate ${VERSION}-test`,
    );
    expect(exec("NODE_DEBUG_NATIVE=COMPILE_CACHE quorate serve --help 2>&1")).toMatch(
      /dist\/serve-\S+ was accepted/,
    );
    expect(exec("node --version")).toBe(process.version);
  }
  expect(plain("command -v etcd || echo none")).toBe("none");
  expect(withEtcd("etcd --version; etcdctl version; rclone version")).toMatch(
    /^etcd Version.*etcdctl version.*rclone v/s,
  );
  expect(withEtcd("cd /usr/share/doc; cat etcd/* rclone/*")).toMatch(/Apache.*MIT/s);
  expect(
    withEtcd("cat /etc/ssl/certs/ca-certificates.crt").split("BEGIN CERTIFICATE").length,
  ).toBeGreaterThan(50);
});

/** Serves files with the layout of etcd's and rclone's releases. */
async function publish(
  context: TestContext,
): Promise<{ site: string; target: string; unpack: () => Promise<void> }> {
  const [{ dir: site }] = openLab(context, findProgram("dpkg-deb"));
  for (const path of [
    "etcd/etcd",
    "etcd/etcdctl",
    "deb/usr/bin/rclone",
    "deb/usr/share/doc/rclone/README.txt",
  ])
    write(join(site, path), `#!/bin/sh\necho ${path}`, 0o755);
  write(join(site, "deb/DEBIAN/control"), "Package: rclone\nVersion: 9\nArchitecture: all\n");
  run("tar", "-czf", join(site, "etcd.tar.gz"), "-C", site, "etcd");
  run("dpkg-deb", "--build", join(site, "deb"), join(site, "rclone.deb"));
  const sums = ["etcd.tar.gz", "rclone.deb"].map(
    (name) => `${hash("sha256", readFileSync(join(site, name)))}  ${name}\n`,
  );
  write(join(site, "SHA256SUMS"), `-----BEGIN PGP SIGNED MESSAGE-----\n\n${sums.join("")}`);
  const { url, close } = await serveHttp((request, response) =>
    response.end(readFileSync(join(site, request.url ?? ""))),
  );
  onTestFinished(close);
  const target = join(site, "target");
  const urls = { etcd: `${url}/etcd.tar.gz`, rclone: `${url}/rclone.deb` };
  return { site, target, unpack: () => unpackOfficialPrograms(join(site, "stage"), target, urls) };
}

test("a release takes etcd and rclone from downloads that match their SHA256SUMS", async (context) => {
  const { target, unpack } = await publish(context);
  await unpack();
  const outputs = ["etcd", "etcdctl", "rclone"].map((name) => run(join(target, "usr/bin", name)));
  expect(outputs).toEqual(["etcd/etcd", "etcd/etcdctl", "deb/usr/bin/rclone"]);
});

test.for([
  ["etcd.tar.gz", "etcd.tar.gz does not match SHA256SUMS"],
  ["rclone.deb", "rclone.deb does not match SHA256SUMS"],
  ["SHA256SUMS", "does not list etcd.tar.gz"],
] as const)("a release unpacks nothing if %s was replaced", async ([file, message], context) => {
  const { site, target, unpack } = await publish(context);
  write(join(site, file), "something else");
  await expect(unpack()).rejects.toThrow(message);
  expect(existsSync(target)).toBe(false);
});
