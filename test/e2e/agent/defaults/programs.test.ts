/** Covers the whole lifecycle of a cluster that has no settings but its join URL. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { READY } from "#test/support/lab/etcd.ts";
import { awaitBackup, toTimeFlag } from "#test/support/lab/fleet/await-backup.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { toTlsFlags } from "#test/support/lab/fleet/host.ts";
import { awaitHealthy } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

test.for(selectPrograms("etcd 3.7", "etcd 3.4", "etcd 3.5", "etcd 3.6", "quorate node"))(
  "with users enabled, a cluster of %s heals, backs up, recovers and restores without a password",
  async ([, found], context) => {
    const [lab, kind] = openLab(context, found);
    const cluster = await Fleet.open(lab, kind, 3);
    const [a, b, c] = await cluster.found("a", "b", "c");
    await cluster.etcdctl(a, "put", "key", "old");
    await cluster.enableAuth(a);

    // This certificate names no user, like that of an application that uses the gateway.
    const curl = (path: string, ...args: string[]): Promise<string> =>
      lab.ok("curl", ["-s", "--http1.1", ...toTlsFlags(b, "server"), ...args, a.clientUrl + path]);
    expect(await curl("/v3/kv/range", "-d", '{"key":"a2V5"}')).toContain("user name is empty");
    expect(await curl("/v2/keys/key", "-XPUT")).toContain("404");
    expect(await curl("/v2/members", "-XPOST")).toContain("404");

    await c.crash();
    const { backups } = cluster;
    const file = join(lab.dir, "etcd.yaml");
    writeFileSync(file, "peer-transport-security:\n  auto-tls: false\n");
    const d = await cluster.boot({
      name: "d",
      flags: ["--replace-after=1s", `--backup-to=${backups}`],
      etcdFlags: [`--config-file=${file}`],
    });
    await cluster.awaitReport([a, b, d]);
    const backup = await awaitBackup(backups, 1);
    await cluster.etcdctl(d, "put", "key", "new");
    expect(await cluster.operate("restore", toTimeFlag(backup), "--yes")).toMatchObject({ code: 0 });
    expect(await cluster.etcdctl(a, "get", "key")).toBe("key\nold");

    await Promise.all([a, b].map(({ program }) => program.stop("SIGKILL")));
    const mark = d.program.mark();
    await d.program.waitForOutput(/this member has no leader/, mark);
    const recovering = cluster.operate("recover", "--yes", "--gone=a,b");
    await d.program.waitForOutput(READY, mark);
    a.start();
    b.start();
    expect(await recovering).toMatchObject({ code: 0 });
    // The token may still have the old cluster's report, which lists the same names.
    await awaitHealthy(cluster);
    await cluster.awaitReport([a, b, d]);
    expect(await cluster.etcdctl(b, "get", "key")).toBe("key\nold");
  },
);
