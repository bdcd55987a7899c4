/** The agents stay while real members cannot start, say why, and carry out the way back. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { toPageUrl } from "#client/signed/join-url.ts";
import { AgentCluster } from "#test/e2e/agent/agent-cluster.ts";
import { awaitHealthy, expectExit } from "#test/e2e/agent/operator.ts";
import { writeStandIn } from "#test/e2e/agent/under-join.ts";
import { etcd34, etcd35, etcd36, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("a cluster goes back from etcd 3.5 to 3.4 with a restore, while no member can start", async (context) => {
  const [lab, [etcd, older]] = openLab(context, requireBoth(etcd35, etcd34));
  const cluster = await AgentCluster.open(lab, etcd, 2);
  const [first, b] = await cluster.found({ name: "a" }, { name: "b" });
  await cluster.put(first, "key", "kept");
  const a = await cluster.beginBackups(first);
  await Promise.all([a, b].map(({ program }) => program.stop()));
  await Promise.all(
    [a, b].map((member) => cluster.start({ ...member, kind: older, env: cluster.backupEnv })),
  );

  const tooOld = /etcd 3\.4\.\d+ is too old for its data, which has cluster version 3\.5/;
  const readPage = async (): Promise<string> => (await fetch(`${toPageUrl(cluster.joinUrl)}?status`)).text();
  await expect.poll(readPage, { timeout: 60_000 }).toMatch(tooOld);
  expect((await cluster.operate("status")).output).toMatch(tooOld);
  expectExit(await cluster.operate("restore", "--time=latest", "--yes"), 0, /has 2 of 2 members/);
  await awaitHealthy(cluster);
  expect(await cluster.get(b, "key")).toBe("kept");
});

test("etcd 3.6 does not start in a cluster of 3.4, whose other members it would crash", async (context) => {
  const [lab, [etcd, newer]] = openLab(context, requireBoth(etcd34, etcd36));
  const cluster = await AgentCluster.open(lab, etcd, 2);
  const [a, b] = await cluster.found({ name: "a" }, { name: "b" });
  await a.program.waitForOutput(/cluster version (?:from 3\.0 )?to 3\.4/);
  await cluster.put(b, "key", "kept");
  await b.program.stop();
  const wrong = await cluster.start({ ...b, kind: newer });
  await wrong.program.waitForOutput(/too new for its data.*install etcd 3\.4 or 3\.5/);
  await wrong.program.stop();
  await cluster.start(b);
  await awaitHealthy(cluster);
  expect(a.program.output).not.toContain("panic");
});

test("a lone founder starts afresh if its etcd is killed between creating its log and writing to it", async (context) => {
  const [lab, [etcd, strace]] = openLab(context, requireBoth(etcd35, findProgram("strace")));
  const cluster = await AgentCluster.open(lab, etcd, 1);
  const dataDir = join(lab.dir, "a");
  const log = join(dataDir, "member/wal/0000000000000000-0000000000000000.wal");
  const starts = join(lab.dir, "starts");
  writeFileSync(starts, "");
  // The log only gets this name once it is complete, so the first write to this path is that of the first entry.
  const killing = `${strace} -f -o /dev/null -P ${log} -e trace=write -e inject=write:signal=KILL`;
  const body = `echo >> ${starts}; [ $(wc -l < ${starts}) = 1 ] && exec ${killing} ${etcd.etcd} "$@"; exec ${etcd.etcd} "$@"`;
  const [a] = await cluster.found({ name: "a", dataDir, kind: writeStandIn(lab, etcd, "etcd", body) });
  expect(readFileSync(starts, "utf8")).toBe("\n\n");
  expect(a.program.output).toContain("the member has failed");
  await cluster.put(a, "key", "value");
});
