/** Real processes convert a registry of quorate 0.2. test/e2e/stored-data checks what each release's data answers afterwards. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { QUORATE, requireFound } from "#test/support/lab/binaries.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";
import { getOldToken, oldEntry, writeOldSqlite } from "#test/unit/migrations/support/old-registry.ts";
import { openSite, type Site } from "./site.ts";

const COUNT = 20_000;

function lookUp(site: Site, service: Quorate, n: number): Promise<string> {
  return site.dig(service, "+short", `c1.${getOldToken(n)}.discovery.internal`, "A");
}

test.concurrent("sqlite: a conversion that is killed leaves a registry that the next start converts, and that the previous release can serve", async (context) => {
  const site = await openSite(context);
  const store = site.createStore.sqlite("old");
  writeOldSqlite(store.file, COUNT);
  const killed = await site.beginUpgrade(store);
  await killed.waitForOutput(/converting the registry/);
  await killed.stop("SIGKILL");
  expect(killed.output).not.toContain("converted the registry");

  const service = await site.serve("current", store);
  expect([await lookUp(site, service, 1), await lookUp(site, service, COUNT)]).toEqual([
    "10.0.0.1",
    "10.0.0.1",
  ]);
  await service.program.stop();
  expect(await lookUp(site, await site.serve("previous", store), COUNT)).toBe("10.0.0.1");
});

test.concurrent("sqlite: a conversion says how much room it needs, and succeeds once the disk has it", async (context) => {
  requireFound(context, smallDisks);
  const site = await openSite(context);
  const { lab } = site;
  const disk = await openSmallDisk(lab, "64m");
  const { place, dir } = disk;
  const file = join(lab.dir, "registry.db");
  writeOldSqlite(file, COUNT / 4);
  await lab.ok("cp", [file, dir], { place });
  await lab.ok("fallocate", ["--length=60m", join(dir, "filler")], { place });
  const flags = [`--data-dir=${dir}`];
  const failed = await lab.run(QUORATE, ["serve", "--listen-dns=", ...flags], { place });
  expect(failed.output).toContain("the disk is full");
  expect(failed.output).toContain("is unchanged; a conversion needs free space");
  expect(failed.code).toBe(1);

  await disk.empty();
  expect(await lookUp(site, await Quorate.start(lab, { flags, place }), COUNT / 4)).toBe("10.0.0.1");
});

test.concurrent("etcd: a conversion that is killed is finished by the next start, and the previous release can serve the result", async (context) => {
  const site = await openSite(context);
  const store = site.createStore.etcd("old");
  await store.write([oldEntry(1)]);
  const upgrade = await site.beginUpgrade(store);
  await context.expect.poll(async () => JSON.stringify(await store.read("meta"))).toMatch(/format\W+3/);
  await upgrade.stop("SIGKILL");
  expect(Object.entries(await store.read("tokens/"))).toEqual([oldEntry(1)]);

  const service = await site.serve("current", store);
  expect(await lookUp(site, service, 1)).toBe("10.0.0.1");
  expect(await lookUp(site, await site.serve("previous", store), 1)).toBe("10.0.0.1");
});
