/** Problems on the machines themselves that block a recovery, and how to get past each of them. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, requireBoth } from "#test/support/lab/binaries.ts";
import { READY } from "#test/support/lab/etcd.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { awaitFindings, awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { writeStandIn } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";

test("a cluster of one with a member that never started recovers, past a small disk, Ctrl-C and a failed start", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, smallDisks));
  const { dir, place } = await openSmallDisk(lab, "400m");
  const cluster = await Fleet.open(lab, etcd, 1, { tls: "none", hasPassword: true });
  const broken = join(lab.dir, "broken");
  const kind = writeStandIn(
    lab,
    etcd,
    "etcd",
    `[ -e ${broken} ] || exec ${etcd.etcd} "$@"\ncat ${broken} >&2\nexit 1`,
  );
  const [a] = await cluster.found({ name: "a", kind, place, dataDir: join(dir, "a") });
  await cluster.put(a, "key", "kept");
  await cluster.enableAuth(a);
  await cluster.etcdctl(a, "member", "add", "never", "--peer-urls=http://127.0.0.1:1", "-w", "json");

  const filler = join(dir, "filler");
  await lab.ok("fallocate", ["--length=200M", filler], { place });
  await awaitFindings(cluster, ["member_unstarted", "disk_low"]);
  expectExit(await cluster.operate("recover", "--yes"), 1, /a needs \d+ MB of free space .*free that space/s);
  await lab.ok("rm", [filler], { place });

  writeFileSync(broken, "the binary is broken\n");
  const interrupted = cluster.startCommand("recover", "--yes");
  await a.program.waitForOutput(/recovering the cluster/);
  expect(await interrupted.stop("SIGINT")).toMatchObject({ signal: "SIGINT" });
  expect(interrupted.output).toContain("a goes on without this command");
  expectExit(
    await cluster.operate("recover", "--yes"),
    1,
    /does not start on a.*the binary is broken.*a keeps trying/s,
  );
  expectExit(await cluster.operate("status"), 4, /has failed: .*the binary is broken/);
  const mark = a.program.mark();
  rmSync(broken);
  await a.program.waitForOutput(READY, mark);

  const { clusterId } = await awaitHealthy(cluster);
  expectExit(await cluster.operate("recover", "--yes"), 0, new RegExp(`Nothing to recover: .* ${clusterId}`));
  expect(await cluster.get(a, "key")).toBe("kept");
});

test("expired certificates are named in the status and the log, and are not taken for a lost quorum", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await Fleet.open(lab, etcd, 2, { tls: "own-ca" });
  const [a] = await cluster.found("a", "b");
  const { clusterId } = await awaitHealthy(cluster);

  expectExit(await cluster.operateWith({}, "status"), 1, /no agent has answered.*--peer-cacert/s);

  await cluster.reissueCertificates(0);
  await a.program.waitForOutput(/"caller":"agent.*member\.pem.* expired/);
  const local = `--data-dir=${a.dataDir}`;
  const remoteStatus = await cluster.operate("status");
  const localStatus = await cluster.operateWith({}, "status", local);
  expectExit(remoteStatus, 1, /certificate.* expired/);
  expectExit(localStatus, 1, /has a certificate, \S+member\.pem, that expired at .*renew it/s);
  expect(remoteStatus.output + localStatus.output + a.program.output).not.toContain("quorate recover");
  expect((await cluster.operateWith({}, "recover", local, "--gone=b", "--yes")).output).toMatch(
    /Nothing to recover|may still be serving.*renew/s,
  );

  await cluster.reissueCertificates(2);
  expect(await awaitHealthy(cluster)).toMatchObject({ clusterId });
});
