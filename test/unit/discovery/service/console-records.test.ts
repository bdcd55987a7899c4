/** The facts that reach the console through the store: the last backup, and the other front ends. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { REGISTRY_FILE, readServeOptions, type ServeOptions } from "#discovery/config/serve-flags.ts";
import { openRegistry } from "#discovery/registry/open-registry.ts";
import { recordBackup } from "#discovery/registry/record-backup.ts";
import { createDiscovery } from "#discovery/service/service.ts";
import { createLogger } from "#lib/log/logger.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";
import { getStoreFlags, STORE } from "#test/support/test-store.ts";

async function open(folder: string, ...flags: string[]) {
  const options = readServeOptions([...getStoreFlags(folder), ...flags], {}) as ServeOptions;
  const logged: string[] = [];
  const store = await openRegistry(
    options,
    createLogger("warn", (line) => logged.push(line)),
  );
  const discovery = await createDiscovery({ registry: store.registry });
  const socket = await store.serveBackups?.();
  const close = async () => {
    await socket?.close();
    await discovery.close();
  };
  onTestFinished(close);
  return { discovery, logged, close, address: options.etcd ?? join(folder, REGISTRY_FILE) };
}

test("a backup's time is recorded whether the service runs or not", async () => {
  const folder = createTemporaryFolder();
  const { discovery, address, close } = await open(folder);
  expect((await discovery.activity.read()).lastBackupAt).toBeUndefined();
  await recordBackup(address, 1000);
  expect((await discovery.activity.read()).lastBackupAt).toBe(1000);
  await close();
  await recordBackup(address, 2000);
  expect((await (await open(folder)).discovery.activity.read()).lastBackupAt).toBe(2000);
});

if (STORE === "etcd")
  test("front ends of one registry warn about each other's access flags", async () => {
    const folder = createTemporaryFolder();
    const strict = await open(folder, "--require-owner-key");
    const lax = await open(folder);
    await strict.discovery.saveTime();
    await expect
      .poll(() => strict.logged.join())
      .toContain("--require-owner-key is false there and true here");
    await expect.poll(() => lax.logged.join()).toContain("--require-owner-key is true there and false here");
  });
