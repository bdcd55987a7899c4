/** A service that is restored from a backup does not let real etcd found a second cluster. */
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, QUORATE } from "#test/support/lab/binaries.ts";
import { startMember, waitUntilReady } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { getStoreFlags } from "#test/support/test-store.ts";

test("etcd is told why a restored token takes no founder, and boots from one that was reopened", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const service = await Quorate.start(lab);
  const [used, unused] = [await service.newToken("size=1"), await service.newToken("size=1")];
  const backup = await service.backUp();
  const start = (name: string, url: string) => startMember(lab, etcd, { name, flags: ["--discovery", url] });
  await waitUntilReady([await start("founder", used)]);
  await service.restore(backup);

  const late = await start("late", used);
  await late.program.waitForOutput(/restored from a backup.*quorate registry reopen/);
  expect((await service.status(used)).members).toEqual([]);

  const data = join(lab.dir, "registry-restored");
  await lab.ok(QUORATE, ["registry", "reopen", unused, ...getStoreFlags(data)]);
  await waitUntilReady([await start("first", unused)]);
});
