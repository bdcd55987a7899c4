/** Behaviour that depends on how `dist/` is bundled and installed. Build it first. */
import {
  chmodSync,
  chownSync,
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { getFreePort } from "#test/support/ports.ts";
import { ROOT, run, serveHttp } from "#test/unit/cli/support/command.ts";
import { startInFolder } from "#test/unit/cli/support/start-in-folder.ts";

const INSTALLED = ["bin", "deploy/fill-compile-cache", "dist", "migrations", "public", "package.json"];
/** Node then logs each use of the compile cache. */
const DEBUG = "NODE_DEBUG_NATIVE=COMPILE_CACHE";

/** Copies the built program to a new folder, and returns that folder. */
function install(): string {
  const folder = mkdtempSync(join(tmpdir(), "quorate built "));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const name of INSTALLED)
    cpSync(join(ROOT, name), join(folder, name), {
      recursive: true,
      filter: (file) => !file.endsWith(".map"),
    });
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  return folder;
}

function listCache(folder: string): string[] {
  return globSync([".cache", ".cache/**"], { cwd: folder }).map((path) => join(folder, path));
}

const isWritableByOthers = (path: string): boolean => (statSync(path).mode & 0o022) !== 0;

/** Starts a node in a temporary folder, and returns a function that reads its log. */
async function startNode(command: readonly string[], flags: readonly string[] = []): Promise<() => string> {
  const url = `http://127.0.0.1:${await getFreePort()}`;
  const peerUrl = `http://127.0.0.1:${await getFreePort()}`;
  return startInFolder(mkdtempSync(join(tmpdir(), "quorate-built-")), "env", [
    ...command,
    "node",
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    ...flags,
  ]);
}

test("the advice of the built node names flags, and not the API's options", async () => {
  const founder = (id: string, port: number) => ({
    key: `/token/${id}`,
    value: `twin=http://127.0.0.1:${port}`,
    createdIndex: port,
    modifiedIndex: port,
  });
  const service = await serveHttp((request, response) => {
    const isSize = request.url?.includes("_config/size");
    const node = isSize
      ? { key: "/token/_config/size", value: "3", createdIndex: 1, modifiedIndex: 1 }
      : { key: "/token", dir: true, nodes: [founder("a", 2)] };
    response.setHeader("X-Etcd-Index", "2").end(JSON.stringify({ action: "get", node }));
  });
  onTestFinished(service.close);
  const command = [process.execPath, join(ROOT, "dist/main.js")];
  const readLog = await startNode(command, ["--name=twin", `--discovery=${service.url}/token`]);
  await expect.poll(readLog).toContain("give each member a unique");
  expect(readLog()).toContain("give each member a unique --name");
});

test("a built member serves its pages from its own files, without a copy of the library in node_modules", async () => {
  const folder = install();
  rmSync(join(folder, "node_modules"));
  mkdirSync(join(folder, "node_modules"));
  for (const name of ["better-sqlite3", "@node-rs"])
    symlinkSync(join(ROOT, "node_modules", name), join(folder, "node_modules", name));
  const readLog = await startNode([join(folder, "bin/quorate")], ["--name=alone"]);
  await expect.poll(readLog).toContain("ready to serve");
  const [, url] = /--listen-client-urls=([^"]+)/.exec(readLog()) ?? [];
  expect(await (await fetch(`${url}/ui/`)).text()).toContain("Healthy");
});

test("no umask lets other users write to the compile cache", async () => {
  const folder = install();
  await run("sh", ["-c", 'umask 0; exec "$0" version', join(folder, "bin/quorate")]);
  expect(listCache(folder).length).toBeGreaterThan(3);
  expect(listCache(folder).filter(isWritableByOthers)).toEqual([]);
});

test.runIf(process.platform === "linux")(
  "every user can read the filled compile cache, and a node needs no other",
  async () => {
    const folder = install();
    const fill = ["-c", 'umask 077; exec "$0"', join(folder, "deploy/fill-compile-cache")];
    expect(await run("sh", fill, { env: { ETCD_NAME: "ignored" } })).toMatchObject({ code: 0 });
    expect(listCache(folder).filter(isWritableByOthers)).toEqual([]);
    expect(listCache(folder).filter((path) => (statSync(path).mode & 0o004) === 0)).toEqual([]);

    const readLog = await startNode([DEBUG, join(folder, "bin/quorate")], ["--name=alone"]);
    await expect.poll(readLog).toContain("ready to serve");
    for (const file of ["node-", "start-"])
      expect(readLog()).toMatch(new RegExp(`dist/${file}\\S*\\.js was accepted`));
    // Unless the cache is portable, Node adds the user's ID to the name of its folder.
    for (const path of globSync(join(folder, ".cache/compile/v*")))
      expect(basename(path)).toMatch(/^v[\d.]+-\w+-\w+$/);
  },
);

test.runIf(process.platform === "linux" && process.getuid?.() === 0)(
  "another user starts from a cache of their own, until root has filled the installation's",
  async () => {
    const NOBODY = 65_534;
    const folder = install();
    chmodSync(folder, 0o755);
    const own = join(folder, "home/.cache");
    mkdirSync(own, { recursive: true, mode: 0o755 });
    chownSync(own, NOBODY, NOBODY);
    const launcher = join(folder, "bin/quorate");
    const readAccepted = async (): Promise<string | undefined> => {
      const asNobody = [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, "--clear-groups"];
      const env = ["env", "-u", "XDG_CACHE_HOME", "-u", "CACHE_DIRECTORY", `HOME=${folder}/home`, DEBUG];
      const { stderr } = await run("setpriv", [...asNobody, ...env, launcher, "version"]);
      return /dist\/run-\S+ was accepted/.test(stderr)
        ? /reading cache from (.*?)\/v\d/.exec(stderr)?.[1]
        : undefined;
    };

    // This leaves a cache that only root can read.
    await run(launcher, ["version"]);
    expect(await readAccepted()).toBeUndefined();
    expect(await readAccepted()).toBe(join(own, "quorate"));
    await run(join(folder, "deploy/fill-compile-cache"), []);
    expect(await readAccepted()).toBe(join(folder, ".cache/compile"));
  },
);

test.each(["ctl snapshot status missing.db", "token --help"])(
  "`%s` does not load doctor's code along with a module that they share",
  async (command) => {
    const { stderr } = await run("env", [DEBUG, join(install(), "bin/quorate"), ...command.split(" ")]);
    const files = new Set(stderr.match(/(?<=for ESM )file:\S+?\.js\b/g));
    expect(files.size).toBeGreaterThan(3);
    const bytes = [...files].reduce((sum, url) => sum + statSync(new URL(url)).size, 0);
    expect(bytes).toBeLessThan(1_000_000);
  },
);
