/** Only real agents show that their certificates and their signatures work whatever their clocks say. */
import { expect, test } from "vitest";
import { AgentCluster } from "#test/e2e/agent/agent-cluster.ts";
import { awaitFindings, expectExit } from "#test/e2e/agent/operator.ts";
import { waitForReport } from "#test/e2e/agent/under-join.ts";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("a survivor whose clock is 15 minutes slow wins over a backup, and the plan names its clock", async (context) => {
  const [lab, [etcd, faketime]] = openLab(context, requireBoth(etcd35, findProgram("faketime")));
  const LD_PRELOAD = await lab.ok(faketime, ["-m", "now", "printenv", "LD_PRELOAD"]);
  const slowClock = { LD_PRELOAD, FAKETIME: "-15m", FAKETIME_DONT_FAKE_MONOTONIC: "1" };
  const cluster = await AgentCluster.open(lab, etcd, 2);
  const [a, founder] = await cluster.found({ name: "a" }, { name: "b" });
  const b = await cluster.beginBackups(founder);
  await cluster.put(a, "key", "newer than the backup");
  await Promise.all([a, b].map(({ program }) => program.stop("SIGKILL")));

  await cluster.start({ ...a, env: { ...cluster.backupEnv, ...slowClock } });
  await awaitFindings(cluster, ["member_unreachable", "clock_skew"]);
  expectExit(
    await cluster.operate("recover", "--yes", "--gone=b"),
    0,
    /backup.*The clock of a is 1[45] ?m.* behind.*from its own data/s,
  );

  const c = await cluster.start({ name: "c" });
  await waitForReport(cluster.joinUrl, "a", "c");
  expect(await cluster.get(c, "key")).toBe("newer than the backup");
});
