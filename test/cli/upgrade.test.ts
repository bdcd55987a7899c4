/** Running processes whose installed files are replaced or removed. They are copies of `dist/`: build it first. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, globSync, mkdtempSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { freePort } from "../support/ports.ts";
import { ROOT } from "./support/command.ts";

const NEEDS_RESTART = /^503 .*restart the process/;

/** Installs the built program in a new folder, and starts it there. @returns The folder of the installation. */
async function startInstalled(args: readonly string[]): Promise<string> {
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
  const child = spawn(process.execPath, ["--preserve-symlinks", join(installed, "dist/main.js"), ...args], {
    cwd,
  });
  const exited = once(child, "exit");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await exited;
    rmSync(cwd, { recursive: true });
  });
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => (log += chunk.toString()));
  await expect.poll(() => log.includes("ready to serve") || child.exitCode !== null).toBe(true);
  expect(log).toContain("ready to serve");
  return installed;
}

async function startNode(): Promise<{ readonly url: string; readonly installed: string }> {
  const url = `http://127.0.0.1:${await freePort()}`;
  const installed = await startInstalled([
    "node",
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
    "--auth-token=jwt,sign-method=HS256,priv-key=secret",
    "--bcrypt-cost=4",
  ]);
  return { url, installed };
}

/** Moves the folder away, as npm does. A recursive removal would race with writes to the compile cache inside it. */
function uninstall(installed: string): void {
  renameSync(installed, `${installed}.old`);
}

async function ask(url: string, body?: object): Promise<string> {
  const init = body === undefined ? {} : { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(url, { ...init, headers: { Accept: "text/html" } });
  return `${response.status} ${await response.text()}`;
}

test("a node whose files are removed serves keys and logins, and answers 503 for the rest", async () => {
  const { url, installed } = await startNode();
  uninstall(installed);
  expect(await ask(`${url}/ui/`)).toMatch(NEEDS_RESTART);
  expect(await ask(`${url}/v3/maintenance/hash`, {})).toMatch(NEEDS_RESTART);
  expect(await ask(`${url}/v3/maintenance/snapshot`, {})).toMatch(NEEDS_RESTART);
  await expect(once(new WebSocket(`${url}/v3/watch`), "open")).rejects.toThrow("503");
  expect(await ask(`${url}/metrics`)).toMatch(/^200 /);
  const root = { name: "root", password: "p" };
  for (const [path, body] of Object.entries({
    "kv/put": { key: "YQ==" },
    "kv/compaction": { revision: 2, physical: true },
    "maintenance/defragment": {},
    "auth/user/add": root,
    "auth/user/grant": { user: "root", role: "root" },
    "auth/enable": {},
    "auth/authenticate": root,
  }))
    expect(await ask(`${url}/v3/${path}`, body)).toMatch(/^200 /);
});

test("a node survives each stage of an upgrade, and runs no code of the new version", async () => {
  const { url, installed } = await startNode();
  const hash = (): Promise<string> => ask(`${url}/v3/maintenance/hash`, {});
  expect(await hash()).toMatch(/^200 /);
  rmSync(join(installed, "node_modules"));
  expect(await hash()).toContain("cannot read the v3 database");
  symlinkSync(join(ROOT, "node_modules"), join(installed, "node_modules"));
  for (const file of globSync(join(installed, "dist/*.js")))
    writeFileSync(file, 'process.kill(process.pid, "SIGKILL");');
  expect(await hash()).toMatch(NEEDS_RESTART);
  writeFileSync(join(installed, "package.json"), '{"type":"module","version":"99.0.0"}');
  expect(await ask(`${url}/ui/`)).toMatch(NEEDS_RESTART);
  expect(await ask(`${url}/v3/kv/put`, { key: "YQ==" })).toMatch(/^200 /);
});

test("a discovery service whose files are removed serves tokens, pages and documents", async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const installed = await startInstalled([
    "serve",
    `--listen-http=http://${address}`,
    "--listen-dns=127.0.0.1:0",
  ]);
  uninstall(installed);
  for (const path of ["/", "/new?size=1", "/docs/reference/protocol", "/docs/all", "/metrics", "/health"])
    expect(await ask(`http://${address}${path}`)).toMatch(/^200 /);
});
