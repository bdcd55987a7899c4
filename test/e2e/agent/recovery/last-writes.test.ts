/** The writes around a stop and a rolled-back disk, which no regular piece holds. */
import { cpSync, renameSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { READY } from "#test/support/lab/etcd.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { expectExit } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

test.for(selectPrograms("etcd 3.5", "etcd 3.7", "quorate node"))(
  "a stop stores the last writes, and after a rollback, the next backup has the right revisions: %s",
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const fleet = await Fleet.open(lab, kind, 1);
    fleet.image = { flags: ["--backup-piece-interval=10m"] };
    const [host] = await fleet.found("a");
    let files = 0;
    const fetch = (...flags: string[]) =>
      fleet.operateWith(fleet.backupEnv, "backup fetch", `${lab.dir}/${files++}.db`, ...flags);
    await host.program.stop();
    cpSync(host.dataDir, `${host.dataDir}.copy`, { recursive: true });

    host.start({ env: fleet.backupEnv });
    await host.program.waitForOutput(/saved a backup/);
    await expect.poll(() => fleet.readMetrics(host)).toMatch(/^etcd_debugging_mvcc_watcher_total [1-9]/m);
    for (let count = 0; count < 20; count++) await fleet.put(host, "key", "abandoned");
    const last = await fleet.put(host, "key", "abandoned");
    expect(await host.program.stop()).toMatchObject({ code: 0 });
    expectExit(await fetch(), 0, new RegExp(`with revision ${last} `));

    rmSync(host.dataDir, { recursive: true });
    renameSync(`${host.dataDir}.copy`, host.dataDir);
    await host.start().waitForOutput(READY);
    const [, lease = ""] = (await fleet.etcdctl(host, "lease", "grant", "600")).split(" ");
    const compacted = await fleet.put(host, "lock", "held", `--lease=${lease}`);
    const wanted = await fleet.put(host, "key", "wanted");
    await fleet.etcdctl(host, "lease", "revoke", lease);
    const newest = await fleet.put(host, "key", "later");
    await fleet.etcdctl(host, "compact", `${wanted}`);
    await host.restart({ env: fleet.backupEnv });
    await expect.poll(async () => (await fleet.operate("backup now")).code).toBe(0);
    expectExit(await fetch(), 0, new RegExp(`a disk was rolled back.*with revision ${newest} `, "s"));
    for (const listing of [fleet.operate("backup list"), fleet.operateWith(fleet.backupEnv, "backup list")]) {
      const { output } = await listing;
      expect(output).toContain("a disk was rolled back");
      expect(output).not.toContain("can be restored to any moment");
    }
    expectExit(
      await fetch(`--revision=${compacted}`),
      1,
      new RegExp(`compacted .*use --revision ${wanted},`),
    );

    const refused = await fleet.operate("restore", `--revision=${compacted}`);
    expectExit(refused, 1, new RegExp(`no data was changed: .*use --revision ${wanted},`));

    const reset = await fleet.operate(
      "restore",
      "--yes",
      `--revision=${wanted}`,
      "--prefix=key",
      "--overwrite",
    );
    expectExit(reset, 0, /a disk was rolled back.*OVERWRITTEN: 1 key \("key"\).*Done: restored 1 key/s);
    expect(await fleet.get(host, "key")).toBe("wanted");
    await fleet.put(host, "key", "later");

    const restored = await fleet.operate("restore", "--yes", `--revision=${wanted}`, "--leases-from-backup");
    expectExit(
      restored,
      0,
      /a disk was rolled back.*without its later writes.*come back: 1 key \("lock"\).*TTL of 1 lease.*Done/s,
    );
    expect(await fleet.get(host, "key")).toBe("wanted");
    expect(await fleet.etcdctl(host, "lease", "timetolive", "--keys", lease)).toMatch(/TTL\(60s\).*\[lock\]/);
  },
);
