/** The agents stay while real members cannot start, say why, and carry out the way back. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { toPageUrl } from "#discovery-api/client/signed/join-url.ts";
import { etcd34, etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { Fleet } from "#test/support/lab/fleet/fleet.ts";
import { awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { writeStandIn } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";

test("a cluster goes back from etcd 3.5 to 3.4 with a restore, while no member can start", async (context) => {
  const [lab, [etcd, older]] = openLab(context, requireBoth(etcd35, etcd34));
  const cluster = await Fleet.open(lab, etcd, 2, { tls: "none" });
  const [a, b] = await cluster.found("a", "b");
  await cluster.put(a, "key", "kept");
  await cluster.beginBackups(a);
  await Promise.all([a, b].map(({ program }) => program.stop()));
  for (const host of [a, b]) host.start({ kind: older, env: cluster.backupEnv });

  const tooOld = /etcd 3\.4\.\d+ is too old for its data, which has cluster version 3\.5/;
  const readPage = async (): Promise<string> => (await fetch(`${toPageUrl(cluster.joinUrl)}?status`)).text();
  await expect.poll(readPage, { timeout: 60_000 }).toMatch(tooOld);
  expect((await cluster.operate("status")).output).toMatch(tooOld);
  expectExit(await cluster.operate("restore", "--time=latest", "--yes"), 0, /has 2 of 2 members/);
  await awaitHealthy(cluster);
  expect(await cluster.get(b, "key")).toBe("kept");
});

test("a lone founder starts afresh if its etcd is killed between creating its log and writing to it", async (context) => {
  const [lab, [etcd, strace]] = openLab(context, requireBoth(etcd35, findProgram("strace")));
  const cluster = await Fleet.open(lab, etcd, 1, { tls: "none" });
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
