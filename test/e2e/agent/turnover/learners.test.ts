/** Real learners that the voters cannot reach, or that are only slow. */
import { randomBytes } from "node:crypto";
import { expect, type TestContext, test } from "vitest";
import { type EtcdBinaries, type Found, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";

const LONG = { timeout: 400_000 };

/** Founds a cluster of two, and opens a third slot. */
async function openVacancy(context: TestContext, found: Found<EtcdBinaries>) {
  const [lab, [kind]] = openLab(context, requireBoth(found, fleetsNeed));
  const fleet = await Fleet.open(lab, kind, 2, { tls: "none", hasNamespaces: true });
  fleet.image = { flags: ["--replace-after=1s"], etcdFlags: ["--snapshot-count=1000"] };
  const [first, second] = await fleet.found("infra1", "infra2");
  await fleet.succeed("resize 3");
  const findLearner = async () => (await fleet.listMembers(first)).find(({ isLearner }) => isLearner);
  const awaitLearner = () => eventually("a learner is added", findLearner, SLOW_POLL_MS);
  const awaitRemoval = () =>
    Promise.any([first, second].map(({ program }) => program.waitForOutput(/has made no progress/)));
  return { lab, fleet, voters: [first, second] as const, awaitLearner, awaitRemoval };
}

function closePort(host: Host, port: number): Promise<void> {
  return host.configure(
    `nft 'table ip cut { chain input { type filter hook input priority 0; iif eth0 tcp dport ${port} drop; }; }'`,
  );
}

test.for(selectPrograms("quorate node", "etcd 3.5"))(
  "%s behind a firewall is not promoted although no agent could tell it, and joins once the port is open",
  LONG,
  async ([, found], context) => {
    const { fleet, voters, awaitLearner, awaitRemoval } = await openVacancy(context, found);
    for (const voter of voters) await closePort(voter, 2384);
    const host = await fleet.provision();
    await closePort(host, 2380);
    host.start();
    await awaitLearner();
    await awaitRemoval();
    await host.program.waitForOutput(/other machines may go first/);
    expect(host.program.output).toContain("is not promoted until the voters reach it");
    expect(host.program.output).not.toContain("promoted the learner");
    await host.acceptAll();
    await host.program.waitForOutput(/promoted the learner/);
    await fleet.settle([...voters, host]);
  },
);

test.for(selectPrograms("etcd 3.5", "quorate node"))(
  "%s keeps its slot while a snapshot arrives slowly",
  LONG,
  async ([, found], context) => {
    const { lab, fleet, voters, awaitLearner } = await openVacancy(context, found);
    for (let key = 0; key < 44; key++)
      await fleet.etcdctl(voters, "put", `k${key}`, randomBytes(50_000).toString("hex"));
    await fleet.overflowLog(voters[0]);
    const host = await fleet.provision();
    const limit = `PATH=$PATH:/usr/sbin tc qdisc add dev ${host.name} root tbf rate 850kbit burst 16k latency 100ms`;
    await lab.ok("sh", ["-c", limit], { place: fleet.hub });
    host.start();
    const learner = await awaitLearner();
    await host.program.waitForOutput(/receiving database snapshot/);
    const startMs = performance.now();
    await host.program.waitForOutput(/received and saved database snapshot/);
    // A learner without progress would have been removed after 30 seconds, and up to 10 more for the leader's polls.
    expect(performance.now() - startMs).toBeGreaterThan(40_000);
    await host.program.waitForOutput(/promoted the learner/);
    expect((await fleet.listMembers(voters[0])).map(({ id }) => id)).toContain(learner.id);
  },
);
