/** Clusters that come back from a backup. */
import { readdirSync, readFileSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { AgentCluster } from "#test/interop/agent/agent-cluster.ts";
import { awaitBackup } from "#test/interop/agent/await-backup.ts";
import { awaitFindings, awaitHealthy, expectExit } from "#test/interop/agent/operator.ts";
import { waitForReport } from "#test/interop/agent/under-join.ts";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("three members with damaged databases recover from their backup while the service is down", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await AgentCluster.open(lab, etcd, 3);
  const [a, b, c] = await cluster.found({ name: "a" }, { name: "b" }, { name: "c" });
  await cluster.put(a, "key", "kept");
  const members = [a, b, await cluster.beginBackups(c)];
  await Promise.all([cluster.service, ...members].map(({ program }) => program.stop("SIGKILL")));
  for (const { dataDir } of members) truncateSync(join(dataDir, "member/snap/db"), 9000);
  for (const member of members) await cluster.start({ ...member, env: cluster.backupEnv });

  const machine = `--machine=127.0.0.1:${a.agentPort}`;
  await awaitFindings(cluster, ["data_damaged"], machine);
  expectExit(await cluster.operate("recover", "--yes", "--wait=1ms"), 1, /no agent has answered.*--machine/s);
  expectExit(
    await cluster.operate("recover", "--yes", machine),
    0,
    /(?:damaged: .*){3}from the backup of .*has 3 of 3 members/s,
  );
  for (const member of members) expect(await cluster.get(member, "key")).toBe("kept");

  await cluster.service.restart("SIGKILL");
  await awaitHealthy(cluster);
  await expect.poll(() => waitForReport(cluster.joinUrl, "a", "b", "c")).toMatchObject({ generation: 2 });
});

test("a new machine recovers from the newest intact backup, although the service has lost the token", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd35, quorateNode));
  const cluster = await AgentCluster.open(lab, node, 1);
  const [founder] = await cluster.found({ name: "a" });
  await cluster.put(founder, "key", "kept");
  const a = await cluster.beginBackups(founder);
  const tooEarly = await cluster.operate("restore", "--time=2020-01-01T00:00Z", "--yes");
  const [, oldest] = expectExit(tooEarly, 1, /the oldest one is --time (\S+)/);
  expectExit(await cluster.operate("restore", `--time=${oldest}`, "--skip-backup", "--yes"), 0, /Done/);
  const newest = await awaitBackup(cluster.backups, 2);
  const revision = await cluster.put(a, "key", "lost");
  await a.program.stop("SIGKILL");
  truncateSync(newest, 1000);
  await cluster.service.loseRegistry();

  const b = await cluster.start({ name: "b", kind: etcd, env: cluster.backupEnv });
  await b.program.waitForOutput(/waiting to join the cluster/);
  expectExit(await cluster.operate("recover", "--yes", "--wait=1ms"), 1, /--size/);
  expectExit(await cluster.operate("recover", "--size=1"), 1, /WILL BE LOST.*the plan was not accepted/s);
  expectExit(
    await cluster.operate("recover", "--yes"),
    1,
    /no data was changed.*run the command again to skip that backup/s,
  );
  expectExit(await cluster.operate("recover", "--yes"), 0, /b will start .* from the backup of .*Done/s);
  expect(await cluster.get(b, "key")).toBe("kept");
  expect(await cluster.put(b, "key", "after")).toBeGreaterThan(revision);
  await waitForReport(cluster.joinUrl, "b");
  await awaitHealthy(cluster);
});

test("a restore fills a new cluster from another cluster's backups, and changes neither them nor that cluster", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const source = await AgentCluster.open(lab, etcd, 1, { hasTls: true });
  const copy = await AgentCluster.open(...openLab(context, etcd35), 1);
  const [[founder], [b]] = await Promise.all([
    source.found({ name: "a" }),
    copy.found({ name: "b", env: copy.backupEnv }),
  ]);
  await source.put(founder, "key", "copied");
  const a = await source.beginBackups(founder);
  const revision = await source.put(a, "key", "later");
  const readSource = async (): Promise<object> => ({
    clusterId: (await awaitHealthy(source)).clusterId,
    backups: readdirSync(source.backups).map((name) => [
      name,
      readFileSync(join(source.backups, name), "base64"),
    ]),
  });
  const before = await readSource();

  const flags = ["--time=latest", "--yes", `--from-cluster=${source.joinUrl}`];
  expectExit(await source.operate("restore", ...flags), 2, /name the same cluster/);
  expectExit(await copy.operate("restore", ...flags), 1, /--backup-from/);
  expectExit(
    await copy.operate("restore", ...flags, `--backup-from=${source.backups}`),
    0,
    /the other cluster's backup.*Done/s,
  );
  expect(await copy.get(b, "key")).toBe("copied");
  await awaitBackup(copy.backups, 2);
  await awaitHealthy(copy);
  expect(await readSource()).toEqual(before);
  expect(await source.put(a, "key", "last")).toBe(revision + 1);
});
