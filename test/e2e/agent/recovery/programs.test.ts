/** The scenario that every member program must pass: recovery after a lost quorum, and then a restore from a backup. */
import { readdirSync } from "node:fs";
import { expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd35,
  type Found,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { awaitBackup, awaitPiece } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet, type FleetOptions } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms, selectRows } from "#test/support/lab/matrix.ts";

const SECURE: FleetOptions = { tls: "own-ca", hasPassword: true };
const PLAIN: FleetOptions = { tls: "none" };

/** The programs are those of the survivor, and of the member that is lost for a while. */
const CLUSTERS = selectRows<readonly [string, Found<readonly [EtcdBinaries, EtcdBinaries]>, FleetOptions]>(
  [["etcd 3.5 and a node, with TLS and users", requireBoth(etcd35, quorateNode), SECURE]],
  selectPrograms("etcd 3.4", "etcd 3.5", "etcd 3.6", "etcd 3.7", "quorate node").flatMap(([name, found]) => [
    [`${name}, in plain text`, requireBoth(found, found), PLAIN] as const,
    [`${name}, with TLS and users`, requireBoth(found, found), SECURE] as const,
  ]),
);

/** etcd only protects the user root while authentication is enabled. */
async function expectAuthEnabled(cluster: Fleet, host: Host): Promise<void> {
  await expect(cluster.etcdctl(host, "user", "delete", "root")).rejects.toThrow("invalid auth management");
}

test.for(CLUSTERS)(
  "a recovery and a restore keep the keys, leases and users: %s",
  async ([, found, protection], context) => {
    const [lab, kinds] = openLab(context, found);
    const cluster = await Fleet.open(lab, kinds[0], 2, protection);
    const env = { ...cluster.backupEnv, QUORATE_BACKUP_PIECE_INTERVAL: "1s" };
    const [a, b] = await cluster.found({ name: "a", env }, { name: "b", kind: kinds[1] });
    await cluster.addRootUser(a);
    if (protection.hasPassword) await cluster.etcdctl(a, "auth", "enable");
    const [, lease = ""] = /lease (\w+)/.exec(await cluster.etcdctl(a, "lease", "grant", "3600")) ?? [];
    const first = await cluster.put(a, "key", "before", `--lease=${lease}`);
    const expectFirstState = async (): Promise<void> => {
      expect(await cluster.get(b, "key")).toBe("before");
      expect(await cluster.etcdctl(b, "lease", "timetolive", lease, "--keys")).toContain("keys([key])");
      expect(await cluster.etcdctl(b, "user", "get", "root")).toContain("Roles: root");
      if (protection.hasPassword) await expectAuthEnabled(cluster, b);
      await expect(cluster.etcdctl(a, "get", "key", `--rev=${first}`)).rejects.toThrow("has been compacted");
    };
    const { clusterId } = await cluster.awaitReport([a, b]);

    await b.crash();
    expectExit(
      await cluster.operate("recover", "--yes", "--gone=b"),
      0,
      /b .*no answer.*a will start .* from its own data.*Missing: b\./s,
    );
    await awaitBackup(cluster.backups, 2);
    // The old member returns with a flag that somebody has left behind.
    const returned = b.start({ etcdFlags: ["--force-new-cluster"], env });
    await returned.waitForOutput(/ignoring --force-new-cluster.*promoted the learner/s);
    expect(await cluster.awaitReport([a, b])).toMatchObject({
      generation: 2,
      replaces: [clusterId],
    });
    await expectFirstState();
    const wanted = await cluster.put(a, "later", "only in a piece");
    const second = await cluster.put(a, "key", "a mistake", `--lease=${lease}`);
    expect(second).toBeGreaterThan(first);
    await awaitPiece(cluster.backups, second);

    expectExit(
      await cluster.operate("restore", `--revision=${wanted}`, "--yes"),
      0,
      /from the backup of .*WILL BE LOST.*has 2 of 2 members/s,
    );
    await awaitHealthy(cluster);
    await expectFirstState();
    expect(await cluster.get(b, "later")).toBe("only in a piece");
    expect(await cluster.put(b, "key", "after")).toBeGreaterThan(second);
    const revisions = readdirSync(cluster.backups).flatMap((name) => /Z-g2-r(\d+)/.exec(name)?.[1] ?? []);
    expect(
      Math.max(...revisions.map(Number)),
      "the backup of the state before the restore",
    ).toBeGreaterThanOrEqual(second);
    for (const { dataDir } of [a, b])
      expect(readdirSync(dataDir).filter((name) => name.startsWith("aside-"))).toHaveLength(2);
  },
);
