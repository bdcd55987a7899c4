/** Running processes whose installed files are replaced or removed. They are copies of `dist/`: build it first. */
import { once } from "node:events";
import { cpSync, globSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { WebSocket } from "ws";
import { getAssetName } from "#net/web/assets.ts";
import { getFreePort } from "#test/support/ports.ts";
import { ROOT } from "#test/unit/cli/support/command.ts";
import { startInFolder } from "#test/unit/cli/support/start-in-folder.ts";

const NEEDS_RESTART = /^503 .*The documentation needs a restart/s;

/** Installs the built program in a new folder and starts it there. Returns the folder of the installation. */
async function startInstalled(args: readonly string[], line = "ready to serve"): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "quorate-upgrade-"));
  const installed = join(cwd, "quorate");
  for (const name of ["dist", "docs", "migrations", "public", "package.json"])
    cpSync(join(ROOT, name), join(installed, name), {
      recursive: true,
      filter: (file) => !file.endsWith(".map"),
    });
  symlinkSync(join(ROOT, "node_modules"), join(installed, "node_modules"));
  writeFileSync(join(cwd, "secret"), "a secret for tokens");
  // With this flag, dependencies disappear together with the link.
  const nodeArgs = ["--preserve-symlinks", join(installed, "dist/main.js"), ...args];
  const readLog = startInFolder(cwd, process.execPath, nodeArgs);
  await expect.poll(readLog).toContain(line);
  return installed;
}

async function startNode(
  flags: readonly string[],
  line?: string,
): Promise<{ readonly url: string; readonly installed: string }> {
  const url = `http://127.0.0.1:${await getFreePort()}`;
  const peerUrl = `http://127.0.0.1:${await getFreePort()}`;
  const installed = await startInstalled(
    [
      "node",
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      `--listen-peer-urls=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
      "--auth-token=jwt,sign-method=HS256,priv-key=secret",
      "--bcrypt-cost=4",
      ...flags,
    ],
    line,
  );
  return { url, installed };
}

/** Moves the folder away, as npm does. A recursive removal would race with writes to the compile cache inside it. */
function uninstall(installed: string): void {
  renameSync(installed, `${installed}.old`);
}

async function request(url: string, body?: object): Promise<string> {
  const init = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(url, { ...init, headers: { Accept: "text/html" } });
  return `${response.status} ${await response.text()}`;
}

/** Uses each feature whose code a node might load on demand. */
async function expectFullService(url: string): Promise<void> {
  for (const path of ["/ui/", `/ui/assets/${getAssetName("page.css")}`, "/metrics"])
    expect(await request(url + path)).toMatch(/^200 /);
  const socket = new WebSocket(`${url}/v3/watch`);
  await once(socket, "open");
  socket.terminate();
  expect(await request(`${url}/v3/maintenance/snapshot`, {})).toMatch(/^200 .*"blob"/);
  const root = { name: "root", password: "p" };
  for (const [path, body] of Object.entries({
    "kv/put": { key: "YQ==" },
    "kv/compaction": { revision: 2, physical: true },
    "maintenance/hash": {},
    "maintenance/defragment": {},
    "auth/user/add": root,
    "auth/user/grant": { user: "root", role: "root" },
    "auth/enable": {},
    "auth/authenticate": root,
  }))
    expect(await request(`${url}/v3/${path}`, body)).toMatch(/^200 /);
}

test("a node whose files are replaced keeps working, and runs no code of the new version", async () => {
  const { url, installed } = await startNode(["--name=alone"]);
  expect(await request(`${url}/ui/docs/`)).toMatch(/^200 /);
  rmSync(join(installed, "docs"), { recursive: true });
  rmSync(join(installed, "node_modules"));
  for (const file of globSync(join(installed, "dist/*")))
    writeFileSync(file, 'process.kill(process.pid, "SIGKILL");');
  // The health check fails if its read takes more than a second.
  await expect.poll(() => request(`${url}/health`)).toMatch(/^200 /);
  await expectFullService(url);
  for (const path of ["commands/node", "search?q=token", "images/bench-new.svg"])
    expect(await request(`${url}/ui/docs/${path}`)).toMatch(/^200 /);
});

test("a service and a waiting node whose files are removed form a cluster and keep working", async () => {
  const address = `127.0.0.1:${await getFreePort()}`;
  const installed = await startInstalled([
    "serve",
    `--listen-http=http://${address}`,
    "--listen-dns=127.0.0.1:0",
  ]);
  uninstall(installed);
  for (const path of ["/", "/new?size=1", `/assets/${getAssetName("page.css")}`, "/metrics", "/health"])
    expect(await request(`http://${address}${path}`)).toMatch(/^200 /);
  expect(await request(`http://${address}/docs/search?q=token`)).toMatch(NEEDS_RESTART);

  const discovery = `--discovery=${await (await fetch(`http://${address}/new?size=2`)).text()}`;
  const waiting = await startNode([discovery, "--name=first"], "found self");
  uninstall(waiting.installed);
  await startNode([discovery, "--name=last"]);
  await expect.poll(() => request(`${waiting.url}/health`)).toMatch(/^200 /);
  await expectFullService(waiting.url);
  expect(await request(`${waiting.url}/ui/docs/commands/node`)).toMatch(NEEDS_RESTART);
});
