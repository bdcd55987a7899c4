/** Covers the whole lifecycle of a cluster that has no settings but its join URL, with every kind of member. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { awaitBackup, toTimeFlag } from "#test/e2e/agent/await-backup.ts";
import { DefaultCluster, SERVING, toTlsFlags } from "#test/e2e/agent/default-cluster.ts";
import { awaitHealthy } from "#test/e2e/agent/operator.ts";
import { waitForReport } from "#test/e2e/agent/under-join.ts";
import { ETCDS, etcd36, etcd37, quorateNode } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

describe.for([...ETCDS, ["etcd 3.6", etcd36], ["etcd 3.7", etcd37], ["quorate node", quorateNode]] as const)(
  "%s",
  ([, found]) => {
    test("with users enabled, a cluster heals, backs up, recovers and restores without a password", async (context) => {
      const [lab, kind] = openLab(context, found);
      const cluster = await DefaultCluster.open(lab, kind, 3);
      const [a, b, c] = await cluster.found(["a", "b", "c"]);
      await cluster.etcdctl(a, "put", "key", "old");
      await cluster.etcdctl(a, "user", "add", "root", "--no-password");
      await cluster.etcdctl(a, "user", "grant-role", "root", "root");
      await cluster.etcdctl(a, "auth", "enable");

      // This certificate names no user, like that of an application that uses the gateway.
      const curl = (path: string, ...args: string[]): Promise<string> =>
        lab.ok("curl", ["-s", "--http1.1", ...toTlsFlags(b, "server"), ...args, a.clientUrl + path]);
      expect(await curl("/v3/kv/range", "-d", '{"key":"a2V5"}')).toContain("user name is empty");
      expect(await curl("/v2/keys/key", "-XPUT")).toContain("404");
      expect(await curl("/v2/members", "-XPOST")).toContain("404");

      await c.program.stop("SIGKILL");
      const backups = mkdtempSync(join(lab.dir, "backups-"));
      const file = join(lab.dir, "etcd.yaml");
      writeFileSync(file, "peer-transport-security:\n  auto-tls: false\n");
      const options = {
        flags: ["--replace-after=1s", `--backup-to=${backups}`],
        etcdFlags: [`--config-file=${file}`],
      };
      const d = cluster.start("d", options);
      await waitForReport(cluster.joinUrl, "a", "b", "d");
      const backup = await awaitBackup(backups, 1);
      await cluster.etcdctl(d, "put", "key", "new");
      expect(await cluster.operate("restore", toTimeFlag(backup), "--yes")).toMatchObject({ code: 0 });
      expect(await cluster.etcdctl(a, "get", "key")).toBe("key\nold");

      await Promise.all([a, b].map(({ program }) => program.stop("SIGKILL")));
      const mark = d.program.mark();
      await d.program.waitForOutput(/this member has no leader/, mark);
      const recovering = cluster.operate("recover", "--yes", "--gone=a,b");
      await d.program.waitForOutput(SERVING, mark);
      cluster.start("a");
      cluster.start("b");
      expect(await recovering).toMatchObject({ code: 0 });
      // The token may still have the old cluster's report, which lists the same names.
      await awaitHealthy(cluster);
      await waitForReport(cluster.joinUrl, "a", "b", "d");
      expect(await cluster.etcdctl(b, "get", "key")).toBe("key\nold");
    });
  },
);
