/** Only real agents show that their certificates and their signatures work whatever their clocks say. */

import { utimesSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { awaitFindings, expectExit } from "#test/support/lab/fleet/operator.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("a survivor whose clock is 15 minutes slow recovers, and the plan names its clock and the age of its data", async (context) => {
  const [lab, [etcd, faketime]] = openLab(context, requireBoth(etcd35, findProgram("faketime")));
  const LD_PRELOAD = await lab.ok(faketime, ["-m", "now", "printenv", "LD_PRELOAD"]);
  const slowClock = { LD_PRELOAD, FAKETIME: "-15m", FAKETIME_DONT_FAKE_MONOTONIC: "1" };
  const cluster = await Fleet.open(lab, etcd, 2, { tls: "none" });
  const [a, b] = await cluster.found("a", "b");

  await cluster.put(a, "key", "kept");
  await Promise.all([a, b].map(({ program }) => program.stop("SIGKILL")));

  const monthAgo = new Date(Date.now() - (30 * 24 + 1) * 3_600_000);
  utimesSync(join(a.dataDir, "member/snap/db"), monthAgo, monthAgo);

  // A real member touches its files at every start, even if it gets no write.
  await a.start().waitForOutput(/is starting a new election/);
  await a.crash();
  await a.start({ env: slowClock }).waitForOutput(/is starting a new election/);
  await awaitFindings(cluster, ["member_unreachable", "clock_skew"]);
  expectExit(await cluster.operate("recover", "--yes"), 1, /last changed 30 days ago.*b may have more/);
  expectExit(
    await cluster.operate("recover", "--yes", "--gone=b"),
    0,
    /The clock of a is 1[45] ?m.* behind.*from its own data/s,
  );

  const c = await cluster.boot("c");
  await cluster.awaitReport([a, c]);
  expect(await cluster.get(c, "key")).toBe("kept");
});
