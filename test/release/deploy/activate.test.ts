/** `deploy/activate` on a machine where npm has installed quorate. The guides' tests cover the archive. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { ROOT } from "#test/unit/cli/support/command.ts";

const UNSHARE = ["--user", "--map-root-user", "--mount"];

/**
 * Hides /opt and /usr/local, after mounting Node and npm elsewhere in case they are installed there. The PATH of
 * `activate` has no systemctl, so that it leaves /etc alone.
 */
const SCRIPT = `
mkdir path runtime npm
for program in dirname grep id ln mkdir readlink; do ln -s "$(command -v $program)" path; done
mount --rbind "$(dirname "$NODE")/.." runtime
mount --rbind "$(dirname "$(readlink -f "$NPM")")/.." npm
ln -s ../runtime/bin/node path
for folder in /opt /usr/local; do mount -t tmpfs tmpfs $folder; done
install() { path/node npm/bin/npm-cli.js install --global --prefix /usr/local --install-links --offline ./package; }
install
PATH=$PWD/path /usr/local/lib/node_modules/quorate/deploy/activate
echo "link: $(readlink /usr/local/bin/quorate)"
echo 'console.log("quorate 2")' > package/dist/main.js
path/node npm/bin/npm-cli.js pkg set version=2.0.0 --prefix package
install
PATH=$PWD/path /usr/local/bin/quorate version`;

test("activate keeps npm's link to the command, and npm can upgrade the package", async (context) => {
  const [lab, npm] = openLab(context, findProgram("npm"));
  context.skip(spawnSync("unshare", [...UNSHARE, "true"]).status !== 0, "no user namespaces");
  const folder = join(lab.dir, "package");
  mkdirSync(join(folder, "dist"), { recursive: true });
  for (const name of ["bin", "deploy"]) cpSync(join(ROOT, name), join(folder, name), { recursive: true });
  const { bin } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { bin: object };
  writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "quorate", version: "1.0.0", bin }));
  writeFileSync(join(folder, "dist/main.js"), 'console.log("quorate 1")');
  const env = { NODE: process.execPath, NPM: npm, npm_config_cache: join(lab.dir, "cache") };
  const output = await lab.ok("unshare", [...UNSHARE, "sh", "-ec", SCRIPT], { env });
  expect(output).toMatch(/^link: \.\.\/lib\/node_modules\/quorate\/bin\//m);
  expect(output).toMatch(/^quorate 2$/m);
});
