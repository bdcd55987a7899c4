/** Problems on the machines themselves that block a recovery, and how to get past each of them. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { AgentCluster } from "#test/e2e/agent/agent-cluster.ts";
import { awaitFindings, awaitHealthy, expectExit } from "#test/e2e/agent/operator.ts";
import { waitForReport, writeStandIn } from "#test/e2e/agent/under-join.ts";
import { etcd35, QUORATE, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { openSmallDisk, smallDisks } from "#test/support/lab/small-disk.ts";

test("a cluster of one with a member that never started recovers, past a small disk, Ctrl-C and a failed start", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, smallDisks));
  const { dir, place } = await openSmallDisk(lab, "400m");
  const cluster = await AgentCluster.open(lab, etcd, 1, { hasUsers: true });
  const broken = join(lab.dir, "broken");
  const kind = writeStandIn(
    lab,
    etcd,
    "etcd",
    `[ -e ${broken} ] || exec ${etcd.etcd} "$@"\ncat ${broken} >&2\nexit 1`,
  );
  const [a] = await cluster.found({ name: "a", kind, place, dataDir: join(dir, "a") });
  await cluster.put(a, "key", "kept");
  for (const command of ["user add root:secret", "user grant-role root root", "auth enable"])
    await cluster.etcdctl(a, ...command.split(" "));
  await cluster.etcdctl(a, "member", "add", "never", "--peer-urls=http://127.0.0.1:1", "-w", "json");

  const filler = join(dir, "filler");
  await lab.ok("fallocate", ["--length=200M", filler], { place });
  await awaitFindings(cluster, ["member_unstarted", "disk_low"]);
  expectExit(await cluster.operate("recover", "--yes"), 1, /a needs \d+ MB of free space .*free that space/s);
  await lab.ok("rm", [filler], { place });

  writeFileSync(broken, "the binary is broken\n");
  const interrupted = lab.start("recover", QUORATE, ["recover", `--join-url=${cluster.joinUrl}`, "--yes"]);
  await a.program.waitForOutput(/recovering the cluster/);
  expect(await interrupted.stop("SIGINT")).toMatchObject({ signal: "SIGINT" });
  expect(interrupted.output).toContain("a goes on without this command");
  expectExit(
    await cluster.operate("recover", "--yes"),
    1,
    /does not start on a.*the binary is broken.*a keeps trying/s,
  );
  expectExit(await cluster.operate("status"), 4, /has failed: .*the binary is broken/);
  rmSync(broken);

  const { clusterId } = await awaitHealthy(cluster);
  expectExit(await cluster.operate("recover", "--yes"), 0, new RegExp(`Nothing to recover: .* ${clusterId}`));
  expect(await cluster.get(a, "key")).toBe("kept");
});

test("expired certificates are named in the status and the log, and are not taken for a lost quorum", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await AgentCluster.open(lab, etcd, 3, { hasTls: true });
  const [a] = await cluster.found({ name: "a" }, { name: "b" }, { name: "c" });
  const { clusterId } = await awaitHealthy(cluster);
  const withSecretAlone = (...args: string[]) => lab.run(QUORATE, [...args, `--join-url=${cluster.joinUrl}`]);
  expectExit(await withSecretAlone("status"), 1, /no agent has answered.*--peer-cacert/s);

  cluster.reissueCertificates(-1);
  await a.program.waitForOutput(/"caller":"agent.*member\.pem.* expired/);
  const local = `--data-dir=${a.dataDir}`;
  const remoteStatus = await cluster.operate("status");
  const localStatus = await withSecretAlone("status", local);
  expectExit(remoteStatus, 1, /certificate.* expired/);
  expectExit(localStatus, 1, /has a certificate, \S+member\.pem, that expired at .*renew it/s);
  expect(remoteStatus.output + localStatus.output + a.program.output).not.toContain("quorate recover");
  expect((await withSecretAlone("recover", local, "--gone=b,c", "--yes")).output).toMatch(
    /Nothing to recover|may still be serving.*renew/s,
  );

  cluster.reissueCertificates(2);
  expect(await awaitHealthy(cluster)).toMatchObject({ clusterId });
});

test("a machine that a shrink has removed stays out of the recovered cluster", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await AgentCluster.open(lab, etcd, 3);
  const founders = await cluster.found({ name: "a" }, { name: "b" }, { name: "c" });
  await lab.ok(QUORATE, ["resize", "2", "--join-url", cluster.joinUrl]);
  const { members } = await cluster.service.status(cluster.joinUrl);
  const [survivor, victim] = founders.filter((each) => members.some(({ name }) => name === each.name));
  const removed = founders.find((each) => each !== survivor && each !== victim);
  if (members.length !== 2 || !survivor || !victim || !removed) throw new Error("the cluster has not shrunk");
  await cluster.put(survivor, "key", "kept");
  await Promise.all([removed, victim].map(({ program }) => program.stop("SIGKILL")));

  // Without a quorum, nobody can tell this machine that it has left.
  const { program } = await cluster.start({ ...removed, env: { QUORATE_REJOIN: "true" } });
  await program.waitForOutput(/waiting to join.*removed|has left the cluster/);
  expectExit(
    await cluster.operate("recover", "--yes", `--gone=${victim.name}`),
    0,
    /from its own data\..*has 1 of 2 members.*on 1 more machine/s,
  );
  expectExit(
    { ...(await program.waitForExit()), output: program.output },
    4,
    /has left the cluster on purpose.*empty --data-dir/s,
  );

  rmSync(removed.dataDir, { recursive: true });
  await cluster.start(removed);
  await awaitHealthy(cluster);
  await waitForReport(cluster.joinUrl, survivor.name, removed.name);
  expect(await cluster.get(removed, "key")).toBe("kept");
});
