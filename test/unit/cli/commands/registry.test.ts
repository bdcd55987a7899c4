/** `quorate registry backup` and `copy` bring back the tokens, the admin key, the ACME account key and the certificate. */
import { copyFileSync, existsSync, globSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { expect, test, vi } from "vitest";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { createLogger } from "#lib/log/logger.ts";
import { writePrivateFile } from "#net/pki/key-files.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import {
  readConsole,
  startService,
  startStore,
  writeSecretFile,
} from "#test/unit/discovery/support/start-service.ts";
import { oldEntry, writeOldSqlite } from "#test/unit/migrations/support/old-registry.ts";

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
  const { stdout } = await runHere(["registry", "backup", `--data-dir=${data}`, `--to=${backups}`, ...store]);
  expect(stdout).toContain("3 private key files");
  const [backup = ""] = globSync(join(backups, "*.db"));
  expect(statSync(backup).mode & 0o777).toBe(0o600);
  return { backup, keys: readKeys(data) };
}

test("a backup that replaces the registry's file restores the keys once, but never an admin key that was changed", async () => {
  const { backup, keys } = await backUp();
  const data = createTemporaryFolder();
  copyFileSync(backup, join(data, "registry.db"));
  await serveOnce(data);
  expect(readKeys(data)).toEqual(keys);
  writePrivateFile(join(data, "admin.key"), "admin after-the-leak-0123456789\n");
  copyFileSync(backup, join(data, "registry.db"));
  expect(await serveOnce(data)).toContain("admin.key.backup");
  expect(readFileSync(join(data, "admin.key"), "utf8")).toContain("after-the-leak");
  expect(readFileSync(join(data, "admin.key.backup"), "utf8")).toBe(keys[0]?.content);
  expect(readFileSync(join(data, "registry.db"), "latin1")).not.toContain(keys[0]?.content);
  expect(await serveOnce(data)).not.toContain("from the backup");
});

test("registry copy restores the keys, and ignores other paths in a backup", async () => {
  const { backup, keys } = await backUp();
  new Database(backup).exec("INSERT INTO service_files VALUES ('acme/../evil.pem', x'00')").close();
  const data = join(createTemporaryFolder(), "data");
  await runHere(["registry", "copy", `--from=${backup}`, `--to=${data}`]);
  expect(readKeys(data)).toEqual(keys);
  expect(existsSync(join(data, "evil.pem"))).toBe(false);
});

test("registry copy says how to decrypt an encrypted backup", async () => {
  const folder = createTemporaryFolder();
  const encrypted = join(folder, "discovery-1.backup");
  writePrivateFile(encrypted, "ciphertext");
  const { stderr } = await runHere(["registry", "copy", `--from=${encrypted}`, `--to=${folder}/data`]);
  expect(stderr).toContain(`quorate registry backup --backup-from ${folder} --secret-file`);
});

test("a backup without keys restores, and the service warns of its new admin key", async () => {
  const { backup } = await backUp();
  new Database(backup).exec("DROP TABLE service_files").close();
  const data = createTemporaryFolder();
  await runHere(["registry", "copy", `--from=${backup}`, `--to=${data}`]);
  expect(await serveOnce(data)).toMatch(/"warn".*a new key is generated/);
});

test("a registry in etcd is backed up and restored with the keys of its front end", async () => {
  const store = await startStore();
  const { backup, keys } = await backUp(...store.flags);
  const copy = ["registry", "copy", `--from=${backup}`, `--to=${store.url}`, "--to-prefix=/restored/"];
  expect((await runHere(copy)).stderr).toContain("set --keys-to");
  // A copy that fails to write the keys must leave the prefix free for the next attempt.
  expect((await runHere([...copy, `--keys-to=${backup}/not-a-folder`])).stderr).toContain("not-a-folder");
  const data = createTemporaryFolder();
  await runHere([...copy, `--keys-to=${data}`]);
  expect(readKeys(data)).toEqual(keys);
});

test("a copy or a backup says so if it has converted the tokens, and only then", async () => {
  const store = await startStore();
  for (const [key, value] of [oldEntry(1), ["updated", "[]"]])
    expect(
      await runHere(["ctl", `--endpoints=${store.url}`, "put", `/quorate/${key}`, `${value}`]),
    ).toMatchObject({ code: 0 });
  const folder = createTemporaryFolder();
  const at = (name: string) => join(folder, name);
  writeOldSqlite(at("registry.db"), 2);
  const backup = ["backup", `--data-dir=${folder}`];
  for (const [isConverted, ...args] of [
    [true, "copy", `--from=${folder}`, `--to=${store.url}`, "--to-prefix=/new/"],
    [true, "copy", `--from=${store.url}`, `--to=${at("a")}`],
    [true, ...backup, ...store.flags, at("b.db")],
    [true, ...backup, ...store.flags, `--to=${at("c")}`],
    [false, ...backup, at("d.db")],
    [false, ...backup, ...store.flags, "--store-prefix=/new/", at("e.db")],
    [false, "copy", `--from=${at("a")}`, `--to=${at("f")}`],
  ] as const) {
    const { code, stderr } = await runHere(["registry", ...args]);
    expect([args, code, stderr.includes("older versions of quorate cannot open")]).toEqual([
      args,
      0,
      isConverted,
    ]);
  }
});

test("registry copy needs --live for a running service, follows the prefixes, and never overwrites a registry", async () => {
  const store = await startStore();
  const { admin, data } = await startService();
  await admin.create({ size: 3, label: "blue" });
  const copy = (from: string, to: string, ...flags: string[]) =>
    runHere(["registry", "copy", `--from=${from}`, `--to=${to}`, ...flags]);
  const back = createTemporaryFolder();
  expect(await copy(data, store.url, "--live", "--store-prefix=/a")).toMatchObject({ code: 0 });
  expect(await copy(store.url, store.url, "--store-prefix=/a", "--to-prefix=/b")).toMatchObject({ code: 0 });
  expect(await copy(store.url, back, "--store-prefix=/b")).toMatchObject({ code: 0 });
  for (const target of [back, store.url])
    expect((await copy(store.url, target, "--store-prefix=/a", "--to-prefix=/b")).stderr).toContain(
      "not empty",
    );
  const restored = await startService([`--data-dir=${back}`]);
  expect(await restored.admin.list()).toEqual(await admin.list());
  expect((await copy(data, store.url)).stderr).toContain("is still in use");
});

test.for(["SQLite", "etcd"])(
  "a backup from %s shows in the console, and its restore reuses no index",
  async (store) => {
    const flags = store === "etcd" ? (await startStore()).flags : [];
    const original = await startService(flags);
    const { pathname } = new URL((await original.admin.create({ size: 3 })).url);
    const register = async (url: string) => {
      const body = new URLSearchParams({ value: "a=http://127.0.0.1:2380" });
      return Number(
        (await fetch(`${url}${pathname}/a1`, { method: "PUT", body })).headers.get("x-etcd-index"),
      );
    };
    const data = createTemporaryFolder();
    await runHere(["registry", "backup", `--data-dir=${original.data}`, ...flags, join(data, "registry.db")]);
    expect(await readConsole(original.url)).toContain("Last taken");
    const lostIndex = await register(original.url);
    const restored = await startService([`--data-dir=${data}`]);
    // The margin stands for the other changes that the original service could have made since the backup.
    expect(await register(restored.url)).toBeGreaterThan(lostIndex + 1000);
  },
);

test("registry backup encrypts with --secret-file, prunes to --keep, and fetches the backup of --time", async () => {
  stopClock("Date");
  const data = createTemporaryFolder();
  await serveOnce(data);
  const backups = createTemporaryFolder();
  const secret = `--secret-file=${writeSecretFile("ab".repeat(32))}`;
  const backup = (...args: string[]) => runHere(["registry", "backup", secret, ...args]);
  for (const day of [1, 2, 3]) {
    vi.setSystemTime(Date.UTC(2026, 0, day));
    await backup(`--data-dir=${data}`, `--to=${backups}`, "--keep=2");
  }
  const contents = globSync(join(backups, "*")).map((path) => readFileSync(path, "latin1"));
  expect(contents.map((content) => content.includes("SQLite"))).toEqual([false, false]);
  const file = join(data, "fetched.db");
  const fetched = await backup(`--backup-from=${backups}`, "--time=2026-01-02T00:00:00Z", file);
  expect(fetched.stdout).toContain("Backup of 2026-01-02");
  expect(readFileSync(file, "latin1")).toMatch(/^SQLite/);
  expect((await backup(`--backup-from=${backups}`, file)).stderr).toContain("exists");
});

test.for(["--to", "--backup-from"])("registry backup %s needs a secret for a bucket", async (flag) => {
  expect((await runHere(["registry", "backup", flag, "s3://bucket/a"])).stderr).toContain(
    "must be encrypted",
  );
});

const ENDLESS =
  "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) AS path, 1 AS content FROM n";

test.for([
  ["view", `CREATE VIEW service_files AS ${ENDLESS}`],
  ["trigger", `CREATE TRIGGER spin AFTER UPDATE ON registry BEGIN ${ENDLESS}; END`],
])("a copy rejects a file with an endless %s", async ([, sql]) => {
  const { backup } = await backUp();
  new Database(backup).exec(`DROP TABLE service_files; ${sql}`).close();
  const { stderr } = await runHere([
    "registry",
    "copy",
    `--from=${backup}`,
    `--to=${createTemporaryFolder()}`,
  ]);
  expect(stderr).toContain("it has a view, a trigger or a virtual table");
});

test("a backup with only an admin key goes into etcd without --keys-to, and says that the key did not", async () => {
  const [data, store] = [createTemporaryFolder(), await startStore()];
  const backup = join(createTemporaryFolder(), "backup.db");
  await serveOnce(data);
  await runHere(["registry", "backup", `--data-dir=${data}`, backup]);
  const { stdout, stderr } = await runHere(["registry", "copy", `--from=${backup}`, `--to=${store.url}`]);
  expect(stdout).toContain("Registry copied and verified");
  expect(stderr).toContain("the admin key in the backup was not restored");
});
