/** The commands find the packaged service. test/release/guides runs them with the real unit. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { findInstalledService, InstalledService } from "#cli/support/installed-service.ts";
import { UNIT_VARIABLES } from "#cli/support/misspelt-variables.ts";
import { createServiceClient, SERVICE_FLAGS } from "#cli/support/service-flags.ts";
import { startServing } from "#discovery/server.ts";
import { parseFlags } from "#lib/flags/parse.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { createAuthority, getKeyPairFiles, issuePair } from "#net/pki/authority.ts";
import { getFreePort } from "#test/support/ports.ts";
import { createFolderWith } from "#test/unit/cli/doctor/support.ts";
import { runHere } from "./run-here.ts";

const KEY = "0123456789abcdefghij";

function install(settings: string, files: Readonly<Record<string, string>> = {}) {
  const folder = createFolderWith({ "discovery.env": settings, "data/empty": "", ...files });
  const unit = { settings: join(folder, "discovery.env"), dataDir: join(folder, "data") };
  return { folder, installed: InstalledService.find(unit) as InstalledService };
}

test("a machine on which the service has never run has no installed service", () => {
  const folder = createFolderWith({ "discovery.env": "" });
  expect(
    InstalledService.find({ settings: join(folder, "discovery.env"), dataDir: join(folder, "data") }),
  ).toBeUndefined();
});

test("the commands look for the service at the paths of its unit", () => {
  const read = (file: string): string => readFileSync(join(import.meta.dirname, "../../../..", file), "utf8");
  const [, settings] = /settings: "(.*?)"/.exec(read("src/cli/support/installed-service.ts")) ?? [];
  const unit = read("deploy/systemd/quorate-discovery.service");
  expect(unit).toContain(`\nEnvironmentFile=-${settings}\n`);
  const dataDir = `\nEnvironment=QUORATE_DATA_DIR=${UNIT_VARIABLES.QUORATE_DATA_DIR}\n`;
  expect(unit).toContain(dataDir);
  expect(read("deploy/systemd/quorate-backup@.service")).toContain(dataDir);
});

test.for([
  ["", "http://127.0.0.1:8087"],
  ["QUORATE_PUBLIC=discovery.example.com", "http://127.0.0.1:8087"],
  ["QUORATE_LISTEN_HTTP=http://0.0.0.0:9000", "http://127.0.0.1:9000"],
  ["QUORATE_LISTEN_HTTP='http://10.0.0.1:80,http://[::1]:81'", "http://[::1]:81"],
  ["QUORATE_PUBLIC=a.example\nQUORATE_LISTEN_HTTP=http://[::]:80,https://[::]:443", "https://127.0.0.1:443"],
] as const)("a service with the settings %j is reached at %s", ([settings, url]) => {
  expect(install(settings).installed.readAddress().url).toBe(url);
});

test("the generated admin key is found in the configured data directory", () => {
  const settings = "QUORATE_DATA_DIR=@DIR@/other";
  const { folder, installed } = install(settings, { "other/admin.key": `admin ${KEY}\n` });
  expect([installed.readDataDir(), installed.readAdminKey()]).toEqual([join(folder, "other"), KEY]);
});

test("errors about the installed service name its settings file", () => {
  expect(() => install("").installed.readAdminKey()).toThrow(/set QUORATE_ADMIN_KEY in .*discovery\.env/);
  expect(() => install("QUORATE_MAX_SIZE=x").installed.readAddress()).toThrow(
    /discovery\.env: bad value "x"/,
  );
});

test("registry backup stops if the installed service's data directory is misspelt, and ignores its other typos", async () => {
  const backUp = async (settings: string): Promise<string> => {
    const { folder, installed } = install(settings);
    const find = vi.spyOn(InstalledService, "find").mockReturnValue(installed);
    const { stderr } = await runHere(["registry", "backup", join(folder, "backup.db")]).finally(() =>
      find.mockRestore(),
    );
    return stderr;
  };
  expect(await backUp("QUORATE_DATA=@DIR@/other")).toMatch(/discovery\.env: unknown variable QUORATE_DATA;/);
  // The service has no registry, so the backup gets as far as looking for it.
  expect(await backUp("QUORATE_DATA=@DIR@/data\nQUORATE_DNS_ZONES=a.example")).toContain("data/registry.db");
});

test("the installed service and its key are not used with a server that the user named", () => {
  const { installed } = install("");
  const find = vi.spyOn(InstalledService, "find").mockReturnValue(installed);
  onTestFinished(() => find.mockRestore());
  const found = (environment: Record<string, string>, ...argv: string[]) =>
    findInstalledService(parseFlags(SERVICE_FLAGS, argv, environment).given);
  expect(found({})).toBe(installed);
  expect(found({}, "--server=http://127.0.0.1:8087")).toBeUndefined();
  expect(found({ QUORATE_SERVER: "https://other.example" })).toBeUndefined();
});

test("tokens are listed over TLS without the service's CA or a DNS name, and a given key wins", async () => {
  const settings = `QUORATE_LISTEN_HTTP=https://127.0.0.1:${await getFreePort()}
QUORATE_LISTEN_DNS=127.0.0.1:0
QUORATE_CERT_FILE=@DIR@/server.pem
QUORATE_KEY_FILE=@DIR@/server.key
QUORATE_ADMIN_KEY=@DIR@/admin.keys`;
  const keys = `# operators\nops ${KEY}\nother ${KEY}2\n`;
  const { folder, installed } = install(settings, { "admin.keys": keys, "wrong.key": `${KEY}3` });
  const authority = await createAuthority(createFolderWith(), "CA", 7_200_000, new Date());
  const request = { commonName: "server", hosts: ["discovery.example.com"], usages: ["server"] } as const;
  await issuePair(authority, getKeyPairFiles(folder, "server"), request, 3_600_000, new Date());
  const service = await startServing(installed.readOptions(), silentLogger);
  onTestFinished(() => service.close());
  const list = (...argv: string[]) =>
    createServiceClient(parseFlags(SERVICE_FLAGS, argv, {}).values, installed, true).list();
  expect(await list()).toEqual([]);
  await expect(list(`--access-key-file=${folder}/wrong.key`)).rejects.toThrow("401");
});
