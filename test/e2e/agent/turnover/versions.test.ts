/** A machine whose etcd cannot run in the cluster is rejected before it changes anything. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DefaultCluster } from "#test/e2e/agent/default-cluster.ts";
import { awaitFindings } from "#test/e2e/agent/operator.ts";
import {
  etcd34,
  etcd35,
  etcd37,
  pinQuorateTo,
  quorateNode,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { openLab } from "#test/support/lab/lab.ts";

test.for([
  ["3.4", etcd34, /etcd 3\.4\.\d+ is too old for the cluster, which runs version 3\.5/],
  ["3.7", etcd37, /etcd 3\.7\.\d+ is too new for the cluster, which runs version 3\.5/],
  ["a node that acts as 3.4", pinQuorateTo("3.4"), /too old/],
] as const)("%s removes no dead member from a cluster of 3.5", async ([, found, message], context) => {
  const [lab, [[etcd, wrong], [node]]] = openLab(
    context,
    requireBoth(requireBoth(etcd35, found), requireBoth(quorateNode, fleetsNeed)),
  );
  const fleet = await Fleet.open(lab, { etcdctl: etcd.etcdctl, hasTls: false });
  const [first, second, third] = await fleet.found(etcd);
  // This script hides etcd's log, as a container's log driver may.
  const script = join(lab.dir, "wrapper");
  writeFileSync(script, `#!/bin/sh\nexec ${wrong.etcd} "$@" 2> /dev/null\n`, { mode: 0o755 });
  fleet.image = { flags: ["--discovery-fallback=wait"], env: {} };
  const spare = await fleet.boot({ ...wrong, etcd: script }, "1s");
  expect(await spare.program.waitForExit()).toMatchObject({ code: 1 });
  expect(spare.program.output).toMatch(message);

  const before = await fleet.listMembers(first);
  await third.destroy();
  const newcomer = await fleet.boot(wrong, "1s");
  expect(await newcomer.program.waitForExit()).toMatchObject({ code: 1 });
  expect(newcomer.program.output).toMatch(message);
  expect(await fleet.listMembers(first)).toEqual(before);
  await fleet.settle([first, second, await fleet.boot(node, "1s")]);
});

test("etcd 3.7 does not found a cluster with 3.5", async (context) => {
  const [lab, [[etcd, wrong]]] = openLab(context, requireBoth(requireBoth(etcd35, etcd37), fleetsNeed));
  const fleet = await Fleet.open(lab, { etcdctl: etcd.etcdctl, hasTls: false });
  await (await fleet.boot(etcd, "5m")).program.waitForOutput(/1 of 3 founders/);
  const { program } = await fleet.boot(wrong, "5m");
  expect(await program.waitForExit()).toMatchObject({ code: 1 });
  expect(program.output).toMatch(/has etcd 3\.7\.\d+, but founder infra1 has 3\.5/);
});

test.for([
  ["etcd 3.5", "etcd 3.4", etcd35, etcd34],
  ["etcd 3.7", "nodes", etcd37, quorateNode],
  ["a node", "etcd 3.7", quorateNode, etcd37],
] as const)("%s replaces a member in a cluster of %s", async ([, , newer, older], context) => {
  const [lab, [[kind, members], [{ etcdctl }]]] = openLab(
    context,
    requireBoth(requireBoth(newer, older), requireBoth(etcd35, fleetsNeed)),
  );
  const fleet = await Fleet.open(lab, { etcdctl, hasTls: false });
  const [first, second, third] = await fleet.found(members);
  await third.destroy();
  const newcomer = await fleet.boot(kind, "1s");
  await fleet.settle([first, second, newcomer]);
  expect(newcomer.program.output).not.toContain("cannot tell the version");
});

test("a dry run rejects a wrong version, and quorate status says why such a machine has not joined", async (context) => {
  const [lab, [etcd, kind]] = openLab(context, requireBoth(etcd35, etcd34));
  const cluster = await DefaultCluster.open(lab, etcd, 1);
  await cluster.found(["a"]);
  expect(await cluster.operate("resize", "2")).toMatchObject({ code: 0 });
  for (const flags of [["--dry-run"], []]) {
    const { program } = cluster.start("b", { kind, flags });
    expect(await program.waitForExit()).toMatchObject({ code: 1 });
    expect(program.output).toContain("is too old for the cluster");
  }
  const { findings } = await awaitFindings(cluster, ["vacancy"]);
  expect(findings[0]?.problem).toMatch(/b does not answer, and last said: it has exited: .* is too old/);
});
