/**
 * A member that does not respond may still be alive. These members keep serving although the operator says
 * that they are gone.
 */
import { expect, test } from "vitest";
import { etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { PATIENT } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import { awaitFindings, awaitHealthy, expectExit } from "#test/support/lab/fleet/operator.ts";
import { writeStandIn } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { CLIENT_ADDRESS } from "#test/support/lab/machine.ts";

test("recover stops while a majority runs without its agents, even if the operator declares it gone", async (context) => {
  const [lab, [[etcd, setpriv]]] = openLab(
    context,
    requireBoth(requireBoth(etcd35, findProgram("setpriv")), fleetsNeed),
  );
  const fleet = await Fleet.open(lab, etcd, 3, { tls: "none", hasNamespaces: true });
  // These members outlive their agents, as on a system without setpriv, and do not die of writing to the agent's pipe.
  const kind = writeStandIn(
    lab,
    etcd,
    "etcd",
    `exec ${setpriv} --pdeathsig clear ${etcd.etcd} "$@" 2> /dev/null`,
  );
  const alone = await fleet.boot();
  const orphans = [await fleet.boot({ kind }), await fleet.boot({ kind })];
  for (const host of orphans) context.onTestFinished(() => host.crash());
  await fleet.settle([alone, ...orphans]);
  const { clusterId, machines } = await awaitHealthy(fleet);
  expect(machines.map(({ role }) => role).toSorted()).toEqual(["follower", "follower", "leader"]);
  expectExit(
    await fleet.operate("status"),
    0,
    /^infra1 +10\.0\.1\.1:2384 +\w+ +healthy +3\.5\.\d+ +\d+ kB +\d+$/m,
  );

  for (const { program } of orphans) program.kill("SIGKILL");
  await alone.dropFrom(orphans);
  await awaitFindings(fleet, ["quorum_unknown"]);
  expectExit(
    await fleet.operate("recover", "--yes", "--gone=infra2,infra3"),
    1,
    /the peer port of infra2, infra3 answers.*restart `quorate join`/s,
  );

  await alone.acceptAll();
  for (const host of orphans) host.start();
  await fleet.settle([alone, ...orphans]);
  expect(await awaitHealthy(fleet)).toMatchObject({ clusterId });
});

test("a majority that was wrongly declared gone is fenced when it returns, and --from brings back its writes", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, fleetsNeed));
  const fleet = await Fleet.open(lab, etcd, 3, { tls: "none", hasNamespaces: true });
  const hosts = await fleet.found("infra1", "infra2", "infra3");
  const [alone, ...majority] = hosts;
  const [majorityHost] = majority;
  await Promise.all([
    alone.dropFrom(majority),
    ...majority.map((host) => host.dropFrom([alone, { address: CLIENT_ADDRESS }])),
  ]);
  const [, gone] = expectExit(
    await fleet.operate("recover", "--yes"),
    1,
    /could go on as a second cluster.*add --gone (infra2,infra3)/s,
  );
  expectExit(
    await fleet.operate("recover", "--yes", `--gone=${gone}`),
    0,
    /WILL BE LOST.*Missing: infra2 and infra3/s,
  );
  await fleet.etcdctl(alone, "put", "side", "minority");
  await lab.ok(
    etcd.etcdctl,
    [`--endpoints=${majorityHost.clientUrl}`, ...PATIENT[3], "put", "side", "majority"],
    { place: majorityHost },
  );

  await Promise.all(hosts.map((host) => host.acceptAll()));
  const readSides = (): Promise<string[]> =>
    Promise.all(hosts.map((host) => fleet.etcdctl(host, "get", "side", "--print-value-only")));
  await fleet.settle(hosts);
  expect(await readSides()).toEqual(["minority", "minority", "minority"]);
  await majorityHost.program.waitForOutput(/has writes that the recovered cluster lacks.*aside-/);
  await eventually(
    "the page shows the lost writes",
    async () => /recovered cluster lacks, in aside-/.exec(observe(await fleet.readPage())) ?? undefined,
  );
  await awaitFindings(fleet, ["lost_writes"]);

  const [, from] = expectExit(
    await fleet.operate("status"),
    1,
    /`quorate recover --from (infra2\/aside-\S+)`/,
  );
  expectExit(
    await fleet.operate("recover", "--yes", `--from=${from}`),
    0,
    /from its data in aside-.*WILL BE LOST.*has 3 of 3 members/s,
  );
  await awaitHealthy(fleet);
  expect(await readSides()).toEqual(["majority", "majority", "majority"]);
});
