/** Installed outside a clone, quorate does the README's job. The tests with npm see the last commit, not the working tree. */
import { globSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { requireBoth } from "#test/support/lab/binaries.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { namespaces, openNamespace } from "#test/support/lab/namespace.ts";
import { LONG_WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { bootServer, servers } from "#test/support/lab/server.ts";
import { NEWCOMERS_PATH, pasteReadme, ROOT, readmeTools } from "./paste-readme.ts";
import { buildRelease, requireFittingNode } from "./type-on-server.ts";

const OPTIONS = {
  env: { PATH: NEWCOMERS_PATH, npm_config_prefer_offline: "true", npm_config_audit: "false" },
  patienceMs: LONG_WAIT_TIMEOUT_MS,
};

const NEEDS = requireBoth(readmeTools, namespaces);
const GIT_URL = `git+file://${ROOT}`;

async function expectReadmeToWork(lab: Lab, installed: string): Promise<void> {
  const folder = join(lab.dir, "empty");
  mkdirSync(folder);
  await pasteReadme(lab, { folder, installed, place: await openNamespace(lab, { nameserver: "127.0.0.1" }) });
}

test("the README works in a project that has installed a Git URL", async (context) => {
  const [lab] = openLab(context, NEEDS);
  await lab.ok("npm", ["install", "--prefix", lab.dir, GIT_URL], OPTIONS);
  await expectReadmeToWork(lab, join(lab.dir, "node_modules/.bin/quorate"));
});

test("the README works with the packed file that a global installation from Git advises", async (context) => {
  const [lab] = openLab(context, NEEDS);
  const install = ["install", "--global", "--prefix", lab.dir];
  expect(await lab.run("npm", [...install, GIT_URL], OPTIONS)).toMatchObject({
    code: 1,
    output: expect.stringContaining("run `npm pack GIT_URL`"),
  });
  await lab.ok("npm", ["pack", GIT_URL, "--pack-destination", lab.dir], OPTIONS);
  await lab.ok("npm", [...install, ...globSync(join(lab.dir, "*.tgz"))], OPTIONS);
  await expectReadmeToWork(lab, join(lab.dir, "bin/quorate"));
});

test("the README works from the .deb, with the service under systemd, on a server without Node", async (context) => {
  requireFittingNode(context);
  const [lab, cgroup] = openLab(context, servers);
  const place = await bootServer(lab, cgroup, { release: await buildRelease(lab, ["--only=deb"]) });
  await lab.ok("sh", ["-c", "! command -v node && apt-get install -y /mnt/release/*.deb"], {
    ...OPTIONS,
    place,
  });
  const startService = "systemctl start quorate-discovery";
  await pasteReadme(lab, { folder: "/root", place, installed: "quorate", startService });
  expect(await lab.run("systemctl", ["is-active", "quorate-discovery"], { place })).toMatchObject({
    code: 0,
  });
});
