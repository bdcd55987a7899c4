/** Clients cannot tell that the registry was upgraded, or restored from a backup of the previous release. */
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { changeTokens } from "./change-tokens.ts";
import { fillRegistry } from "./fill-registry.ts";
import { hideCurrentIndex, readHttpAndDns, readRegistry, readSerial } from "./read-registry.ts";
import { openSite, type Version } from "./site.ts";
import { STORE_TYPES } from "./stores.ts";

test.concurrent.for(STORE_TYPES)(
  "%s: every token reads and changes after the upgrade as it does in the previous release",
  async (type, context) => {
    const site = await openSite(context);
    const store = site.createStore[type]("upgraded");
    const old = await fillRegistry(site, store);
    const serial = await readSerial(site, old);
    await old.program.stop();
    // The previous release restarts on the same data, and shows what would have happened without the upgrade.
    const reference = await site.serve("previous", await store.clone("reference"));

    const [service, before] = await Promise.all([
      site.serve("current", store),
      readRegistry(site, reference),
    ]);
    expect(service.program.output).not.toContain("converted the registry");
    context.expect.soft(await readRegistry(site, service)).toEqual(before);
    expect(await readSerial(site, service)).toBeGreaterThanOrEqual(serial);

    context.expect.soft(await changeTokens(service)).toEqual(await changeTokens(reference));
    await Promise.all([service.restart("SIGTERM"), reference.restart("SIGTERM")]);
    expect(await readHttpAndDns(site, service)).toEqual(await readHttpAndDns(site, reference));

    // Both versions have the same format, so a rollback needs no backup, and keeps the changes.
    await Promise.all([service.program.stop(), reference.restart("SIGTERM")]);
    const rolledBack = await site.serve("previous", store);
    expect(await readHttpAndDns(site, rolledBack)).toEqual(await readHttpAndDns(site, reference));
  },
);

test.concurrent.for(STORE_TYPES)(
  "%s: a backup by the previous release restores into both stores",
  async (type, context) => {
    const site = await openSite(context);
    const store = site.createStore[type]("original");
    await fillRegistry(site, store);
    const backup = join(site.lab.dir, "backup.db");
    await site.quorate("previous", "registry", "backup", ...store.flags, backup);
    const bytes = readFileSync(backup);

    for (const targetType of STORE_TYPES) {
      // A restore changes the indexes, so the model is what the previous release restores from the same file.
      const restore = async (version: Version) => {
        const target = site.createStore[targetType](version);
        const flags = target.targetFlags;
        await site.quorate(version, "registry", "copy", `--from=${backup}`, ...flags);
        return readHttpAndDns(site, await site.serve(version, target));
      };
      expect(await restore("current"), `restored into ${targetType}`).toEqual(await restore("previous"));
    }
    expect(readFileSync(backup).equals(bytes), "the backup is unchanged").toBe(true);
  },
);

test.concurrent("a backup that the new command takes before the upgrade of SQLite opens in the previous release", async (context) => {
  const site = await openSite(context);
  const store = site.createStore.sqlite("original");
  const old = await fillRegistry(site, store);
  await site.quorate("current", "registry", "backup", ...store.flags, "running.db");
  await old.program.stop();
  await site.quorate("current", "registry", "backup", ...store.flags, "stopped.db");
  // Opening a backup pauses the waiting tokens, so the model is the previous release's own backup.
  await site.quorate("previous", "registry", "backup", ...store.flags, "model.db");
  const readBackup = async (name: string) => {
    const rolledBack = site.createStore.sqlite(name);
    copyFileSync(join(site.lab.dir, `${name}.db`), rolledBack.file);
    return hideCurrentIndex(await readHttpAndDns(site, await site.serve("previous", rolledBack)));
  };
  const expected = await readBackup("model");
  for (const name of ["running", "stopped"])
    expect(await readBackup(name), `the backup of the ${name} service`).toEqual(expected);
});
