/** The setup of a clone with the real npm and micromamba. It sees the last commit, not the working tree. */
import { chmodSync, globSync, mkdirSync, realpathSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { ROOT, run } from "#test/unit/cli/support/command.ts";

/** The oldest Node that can set up a clone. */
const OLD_NODE = `node-${process.platform}-${process.arch}@18`;
const LIST_AUTHORITIES = 'tls.getCACertificates("system").toSorted().join("")';

test("bin/quorate sets up a fresh clone under Node 18 with conda-forge's Node, which survives a move", async (context) => {
  const [lab, [npm]] = openLab(context, requireBoth(findProgram("npm"), findProgram("micromamba")));
  const old = join(lab.dir, "old");
  mkdirSync(old);
  const pack = ["pack", OLD_NODE, "--prefer-offline", "--ignore-scripts", "--pack-destination", old];
  await lab.ok(npm, pack, { patienceMs: LONG_WAIT_TIMEOUT_MS });
  const archives = globSync(join(old, "*.tgz"));
  await lab.ok("tar", ["-xzf", ...archives, "-C", old, "--strip-components=2", "package/bin/node"]);
  const env = { PATH: `${old}:${process.env["PATH"]}`, npm_execpath: "" };
  const clone = join(lab.dir, "a clone");
  await lab.ok("git", ["clone", "--quiet", ROOT, clone]);
  // The official Node would come first on a machine that can reach it.
  await lab.ok("sed", ["-i", "s/nodejs.org/127.0.0.1:2/", join(clone, "scripts/setup/pinned-node.json")]);

  const starts = await Promise.all(
    [1, 2, 3].map(() => run(join(clone, "bin/quorate"), ["version"], { env })),
  );
  for (const start of starts)
    expect(start).toMatchObject({ code: 0, stdout: expect.stringMatching(/^quorate \S+\n$/) });
  expect(
    starts
      .map(({ stderr }) => stderr)
      .join("")
      .match(/^quorate: (?:fetching.*conda-forge|installing|building)/gm),
  ).toHaveLength(3);

  const moved = join(lab.dir, "moved");
  renameSync(clone, moved);
  const node = join(moved, "node_modules/.bin/node");
  expect(realpathSync(node)).toContain("conda-forge");
  // Without these variables, OpenSSL uses the folder that was compiled into it.
  const withoutSettings = ["-u", "SSL_CERT_FILE", "-u", "SSL_CERT_DIR"];
  const settings = ["SSL_CERT_FILE=/etc/ssl/cert.pem", "SSL_CERT_DIR=/etc/ssl/certs"];
  const trusted = await lab.ok("env", [
    ...withoutSettings,
    node,
    "-p",
    `crypto.hash("sha1", ${LIST_AUTHORITIES})`,
  ]);
  expect(trusted).toBe(
    await lab.ok("env", [...settings, node, "-p", `crypto.hash("sha1", ${LIST_AUTHORITIES})`]),
  );

  // A member with a user loads all three native addons.
  chmodSync(lab.dir, 0o777);
  const asUser =
    process.getuid?.() === 0 ? ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] : [];
  const quorate = join(moved, "bin/quorate");
  const up = [quorate, "up", "--size=1", "--port=0", "--exec", `${quorate} ctl user add alice:secret`];
  expect(await lab.ok("env", [`TMPDIR=${lab.dir}`, ...asUser, ...up], { env })).toContain(
    "User alice created",
  );
});
