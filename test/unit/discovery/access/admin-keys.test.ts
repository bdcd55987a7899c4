/** A service without `--admin-key` generates one. */
import { chownSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parseKeyField } from "#discovery/access/key-file.ts";
import { SignInLink } from "#discovery/access/sign-in-link.ts";
import { readServeOptions } from "#discovery/config/serve-flags.ts";
import type { ConsoleOptions } from "#discovery/http/context.ts";
import { startServing } from "#discovery/server.ts";
import { must } from "#lib/assert.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { runHere } from "#test/unit/cli/support/run-here.ts";
import { ADMIN_KEY, startStore, writeSecretFile } from "../support/start-service.ts";

const LOCAL = ["--listen-http=http://127.0.0.1:0", "--listen-dns=", "--follow=off"];

async function start(data: string, flags: readonly string[] = [], consoleOptions: ConsoleOptions = {}) {
  const options = must(readServeOptions([...LOCAL, `--data-dir=${data}`, ...flags], {}), () => "no options");
  const lines: string[] = [];
  const logger = createLogger("debug", (line) => lines.push(line));
  const service = await startServing(options, logger, consoleOptions);
  onTestFinished(() => service.close());
  const [url = ""] = service.httpAddresses;
  const keyFile = join(data, "admin.key");
  return {
    url,
    keyFile,
    close: () => service.close(),
    readLog: () => lines.join(""),
    readKey: () => parseKeyField(readFileSync(keyFile, "utf8")),
    list: (key: string) => fetch(`${url}/admin/tokens`, { headers: { authorization: `Bearer ${key}` } }),
  };
}

const listStoreFlags = async (store: string): Promise<string[]> =>
  store === "etcd" ? (await startStore()).flags : [];

test.for(["sqlite", "etcd"])(
  "with %s and the defaults, the generated key restores a deleted token",
  async (store) => {
    const data = join(createTemporaryFolder(), "data");
    const { url, keyFile, readKey, readLog } = await start(data, await listStoreFlags(store));
    expect([data, keyFile].map((path) => statSync(path).mode & 0o777)).toEqual([0o700, 0o600]);
    const token = await (await fetch(`${url}/new?member=a=http://10.0.0.1:2380`)).text();
    expect((await fetch(token, { method: "DELETE" })).status).toBe(200);
    await runHere(["token", "restore", token, `--server=${url}`, `--access-key-file=${keyFile}`]);
    expect((await fetch(`${token}?status`)).status).toBe(200);
    expect(readLog()).toContain(`"admin-key-file":"${keyFile}"`);
    expect(readLog()).not.toContain(readKey());
  },
);

test.for([{}, { authorization: "Bearer the-key-of-another-program" }])(
  "with the headers %j, the generated key closes nothing that is open, and opens nothing",
  async (headers) => {
    const { url } = await start(createTemporaryFolder());
    const send = async (target: string, method = "GET") => (await fetch(target, { method, headers })).status;
    // This is more often than wrong keys are allowed.
    for (let round = 0; round < 7; round++) {
      const token = await (await fetch(`${url}/new?member=a=http://10.0.0.1:2380`, { headers })).text();
      expect(await send(`${token}/members/b?url=http://10.0.0.2:2380`, "PUT")).toBeLessThan(300);
      expect([await send(`${url}/metrics`), await send(token, "DELETE")]).toEqual([200, 200]);
    }
    for (const path of ["", "/tokens", "/targets", "/list"])
      expect(await send(`${url}/admin${path}`)).toBe(401);
  },
);

test("the generated key lasts until its file is deleted, and an empty file stays empty", async () => {
  const data = createTemporaryFolder();
  const first = await start(data);
  const key = first.readKey();
  await first.close();
  const restartAndList = async (): Promise<number> => {
    const service = await start(data);
    const { status } = await service.list(key);
    await service.close();
    expect(service.readLog()).not.toContain("admin key does not");
    return status;
  };
  expect(await restartAndList()).toBe(200);
  rmSync(first.keyFile);
  expect(await restartAndList()).toBe(401);
  writeFileSync(first.keyFile, "");
  expect([await restartAndList(), first.readKey()]).toEqual([401, ""]);
});

test("with --admin-key, no key is generated, and an earlier one does not count", async () => {
  const [fresh, used] = [createTemporaryFolder(), createTemporaryFolder()];
  const flags = [`--admin-key=${writeSecretFile("ops another-secret-0123456789")}`];
  expect(existsSync((await start(fresh, flags)).keyFile)).toBe(false);
  writeFileSync(join(used, "admin.key"), `admin ${ADMIN_KEY}`);
  expect((await (await start(used, flags)).list(ADMIN_KEY)).status).toBe(401);
});

test("a front end that cannot create its data directory serves without an admin key, unless it is public", async () => {
  const data = join(writeSecretFile("not a folder"), "data");
  const { flags } = await startStore();
  const { url, list, readLog } = await start(data, flags);
  expect([(await fetch(`${url}/new`)).status, (await list(ADMIN_KEY)).status]).toEqual([200, 403]);
  expect(readLog()).toMatch(
    /the service has no admin key.*cannot write|cannot write.*the service has no admin key/,
  );
  await expect(start(data, [...flags, "--public=quorate.test"])).rejects.toThrow("cannot write");
});

test("an invalid admin.key is left alone, and does not stop a private service", async () => {
  const data = createTemporaryFolder();
  writeFileSync(join(data, "admin.key"), ADMIN_KEY);
  const { list, readKey, readLog } = await start(data);
  expect([(await list(ADMIN_KEY)).status, readKey()]).toEqual([403, ADMIN_KEY]);
  expect(readLog()).toContain("expected NAME KEY");
});

if (process.getuid?.() === 0)
  test.for([".", "admin.key"])("a front end takes no key if %s belongs to another user", async (path) => {
    const data = createTemporaryFolder();
    writeFileSync(join(data, "admin.key"), `admin ${ADMIN_KEY}`);
    chownSync(join(data, path), 12_345, 12_345);
    const { list, readLog } = await start(data, (await startStore()).flags);
    expect((await list(ADMIN_KEY)).status).toBe(403);
    expect(readLog()).toContain("belongs to another user");
  });

test("a front end that gets another one's generated key says how to share one", async () => {
  const { flags } = await startStore();
  const [first, second] = [
    await start(createTemporaryFolder(), flags),
    await start(createTemporaryFolder(), flags),
  ];
  expect(await (await second.list(first.readKey())).text()).toContain(
    "give all front ends the same --admin-key",
  );
});

test("on a terminal, the link opens the console, and the generated key the admin API", async () => {
  const signInLink = new SignInLink();
  const { url, list, readKey } = await start(createTemporaryFolder(), [], { signInLink });
  const signedIn = await fetch(url + signInLink.path, { redirect: "manual" });
  const headers = { cookie: signedIn.headers.get("set-cookie")?.split(";")[0] ?? "" };
  expect((await fetch(`${url}/admin`, { headers })).status).toBe(200);
  expect((await fetch(`${url}/admin/tokens`, { headers })).status).toBe(401);
  expect((await list(readKey())).status).toBe(200);
});
