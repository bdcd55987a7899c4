/** A real member touches its files at every start, even if it gets no write. */
import { utimesSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { AgentCluster } from "#test/e2e/agent/agent-cluster.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("the plan shows the age of a month-old disk, although its member has started twice since", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const cluster = await AgentCluster.open(lab, etcd, 2);
  const [a, b] = await cluster.found({ name: "a" }, { name: "b" });
  await Promise.all([a, b].map(({ program }) => program.stop("SIGKILL")));
  const monthAgo = new Date(Date.now() - 30 * 86_400_000);
  utimesSync(join(a.dataDir, "member/snap/db"), monthAgo, monthAgo);

  const first = await cluster.start(a);
  await first.program.waitForOutput(/is starting a new election/);
  await first.program.stop("SIGKILL");
  const second = await cluster.start(a);
  await second.program.waitForOutput(/is starting a new election/);
  const { code, output } = await cluster.operate("recover", "--yes");
  expect(output).toMatch(/last changed 30 days ago.*b may have more/);
  expect(code).toBe(1);
});
