/** A backup of the registry brings back the admin key, the ACME account key and the certificate. */
import { copyFileSync, existsSync, globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { createLogger } from "#lib/log/logger.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { quorate } from "#test/unit/cli/support/command.ts";
import { writePrivateFile } from "#wire/pki/key-files.ts";

const ACME_FILES = ["acme/ca.test-dir/account.key", "acme/ca.test-dir/discovery.example.com.pem"];

const readKeys = (data: string) =>
  ["admin.key", ...ACME_FILES].map((path) => ({
    content: readFileSync(join(data, path), "utf8"),
    mode: statSync(join(data, path)).mode & 0o777,
  }));

/** Starts a public service, creates a token, stops the service, and returns its log. */
async function serveOnce(data: string, ...more: string[]): Promise<string> {
  const flags = [
    "--public=discovery.example.com",
    "--listen-http=http://127.0.0.1:0",
    "--listen-dns=",
    ...more,
  ];
  const options = must(readServeOptions([...flags, `--data-dir=${data}`], {}), () => "no options");
  const lines: string[] = [];
  const service = await startServing(
    options,
    createLogger("info", (line) => lines.push(line)),
  );
  expect((await fetch(`${service.httpAddresses[0]}/new`)).status).toBe(200);
  await service.close();
  return lines.join("");
}

async function backUp(...store: string[]) {
  const data = createTemporaryFolder();
  const backups = createTemporaryFolder();
  await serveOnce(data, ...store);
  for (const path of ACME_FILES) writePrivateFile(join(data, path), path);
  const { stdout } = await quorate(["registry", "backup", `--data-dir=${data}`, `--to=${backups}`, ...store]);
  expect(stdout).toContain("3 private key files");
  const [backup = ""] = globSync(join(backups, "*.db"));
  expect(statSync(backup).mode & 0o777).toBe(0o600);
  return { backup, keys: readKeys(data) };
}

test("a backup that replaces the registry's file restores the keys once, also over those of a first start", async () => {
  const { backup, keys } = await backUp();
  const data = createTemporaryFolder();
  await serveOnce(data);
  copyFileSync(backup, join(data, "registry.db"));
  expect(await serveOnce(data)).toContain("admin.key.replaced");
  expect(readKeys(data)).toEqual(keys);
  expect(readFileSync(join(data, "registry.db"), "latin1")).not.toContain(keys[0]?.content);
  expect(await serveOnce(data)).not.toContain("from the backup");
});

test("registry copy restores the keys, and ignores other paths in a backup", async () => {
  const { backup, keys } = await backUp();
  new Database(backup).exec("INSERT INTO service_files VALUES ('acme/../evil.pem', x'00')").close();
  const data = join(createTemporaryFolder(), "data");
  await quorate(["registry", "copy", `--from=${backup}`, `--to=${data}`]);
  expect(readKeys(data)).toEqual(keys);
  expect(existsSync(join(data, "evil.pem"))).toBe(false);
});

test("registry copy says how to decrypt an encrypted backup", async () => {
  const folder = createTemporaryFolder();
  const encrypted = join(folder, "discovery-1.backup");
  writePrivateFile(encrypted, "ciphertext");
  const { stderr } = await quorate(["registry", "copy", `--from=${encrypted}`, `--to=${folder}/data`]);
  expect(stderr).toContain(`quorate registry backup --backup-from ${folder} --secret-file`);
});

test("a backup without keys restores, and the service warns of its new admin key", async () => {
  const { backup } = await backUp();
  new Database(backup).exec("DROP TABLE service_files").close();
  const data = createTemporaryFolder();
  await quorate(["registry", "copy", `--from=${backup}`, `--to=${data}`]);
  expect(await serveOnce(data)).toMatch(/"warn".*a new key is generated/);
});

test("a registry in etcd is backed up and restored with the keys of its front end", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const member = await startMember(lab, etcd, { name: "store", flags: [] });
  await waitUntilReady([member]);
  const { backup, keys } = await backUp("--store=etcd", `--store-endpoints=${member.clientUrl}`);
  const copy = ["registry", "copy", `--from=${backup}`, `--to=${member.clientUrl}`, "--to-prefix=/restored/"];
  expect((await quorate(copy)).stderr).toContain("set --keys-to");
  // A copy that fails to write the keys must leave the prefix free for the next attempt.
  expect((await quorate([...copy, `--keys-to=${backup}/not-a-folder`])).stderr).toContain("not-a-folder");
  const data = createTemporaryFolder();
  await quorate([...copy, `--keys-to=${data}`]);
  expect(readKeys(data)).toEqual(keys);
});
