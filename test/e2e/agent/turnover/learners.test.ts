/** Real learners that the voters cannot reach, that keep crashing, or that are only slow. */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, type TestContext, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { eventually, SLOW_POLL_MS } from "#test/support/lab/eventually.ts";
import { Fleet, fleetsNeed } from "#test/support/lab/fleet/fleet.ts";
import type { Host } from "#test/support/lab/fleet/host.ts";
import { openLab } from "#test/support/lab/lab.ts";

const LONG = { timeout: 400_000 };
const KINDS = [
  ["etcd 3.5", etcd35],
  ["quorate node", quorateNode],
] as const;

/** Founds a cluster of three, and lets one member leave. */
async function openVacancy(context: TestContext, found = etcd35) {
  const [lab, [kind, [{ etcdctl }]]] = openLab(context, requireBoth(found, requireBoth(etcd35, fleetsNeed)));
  const fleet = await Fleet.open(lab, { etcdctl, hasTls: false });
  const [first, second, third] = await fleet.found(kind, "1s");
  await fleet.type(["leave", "--join-url", fleet.url, "--name", third.name]);
  const findLearner = async () => (await fleet.listMembers(first)).find(({ isLearner }) => isLearner);
  const awaitLearner = () => eventually("a learner is added", findLearner, SLOW_POLL_MS);
  const awaitRemoval = () =>
    Promise.any([first, second].map(({ program }) => program.waitForOutput(/has made no progress/)));
  return { lab, kind, fleet, voters: [first, second] as const, awaitLearner, awaitRemoval };
}

function closePort(host: Host, port: number): Promise<void> {
  return host.configure(
    `nft 'table ip cut { chain input { type filter hook input priority 0; iif eth0 tcp dport ${port} drop; }; }'`,
  );
}

test.for(KINDS)(
  "%s behind a firewall is not promoted although no agent could tell it, and joins once the port is open",
  LONG,
  async ([, found], context) => {
    const { kind, fleet, voters, awaitLearner, awaitRemoval } = await openVacancy(context, found);
    for (const voter of voters) await closePort(voter, 2384);
    const host = await fleet.provision(kind, "1s");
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

test(
  "a learner that needs a snapshot, and whose port closes after its checks, gives way",
  LONG,
  async (context) => {
    const { lab, kind, fleet, voters, awaitLearner, awaitRemoval } = await openVacancy(context);
    await fleet.overflowLog(voters[0]);
    const script = join(lab.dir, "closing-etcd");
    const rule =
      "table ip cut { chain input { type filter hook input priority 0; iif eth0 tcp dport 2380 drop; }; }";
    const text = `#!/bin/sh
case $ETCD_DATA_DIR in */trial/*) ;; *) PATH=$PATH:/usr/sbin nft '${rule}' ;; esac
exec ${kind.etcd} "$@"
`;
    writeFileSync(script, text, { mode: 0o755 });
    const blocked = await fleet.boot({ ...kind, etcd: script }, "1s");
    await awaitLearner();
    await awaitRemoval();
    await blocked.program.waitForOutput(/no peer reaches this machine/);
    await fleet.settle([...voters, await fleet.boot(kind, "1s")]);
    expect(blocked.program.output).not.toContain("promoted the learner");
  },
);

test("a learner that crashes after every start does not keep a good machine out", LONG, async (context) => {
  const { lab, kind, fleet, voters, awaitLearner } = await openVacancy(context);
  const script = join(lab.dir, "crashing-etcd");
  // The firewall keeps this learner from being promoted during the second for which it runs.
  const text = `#!/bin/sh
case $ETCD_DATA_DIR in */trial/*) exec ${kind.etcd} "$@" ;; esac
exec timeout --foreground -s KILL 1 ${kind.etcd} "$@"
`;
  writeFileSync(script, text, { mode: 0o755 });
  const broken = await fleet.provision({ ...kind, etcd: script }, "5m");
  await closePort(broken, 2380);
  for (const voter of voters) await closePort(voter, 2384);
  let isOver = false;
  const restarts = (async () => {
    // oxlint-disable-next-line no-unmodified-loop-condition -- the test ends the loop
    while (!isOver) await broken.start().exited;
  })();
  lab.onClose(() => void (isOver = true));
  const { id } = await awaitLearner();
  const good = await fleet.boot(kind, "5m");
  await good.program.waitForOutput(/waiting to join|added this machine/);
  await good.program.waitForOutput(/added this machine/);
  // Any waiting machine may promote it, even the broken one.
  await eventually(
    "the good machine votes",
    async () =>
      (await fleet.listMembers(voters[0])).find(({ name, isLearner }) => name === good.name && !isLearner),
    SLOW_POLL_MS,
  );
  isOver = true;
  await broken.crash();
  await restarts;
  await fleet.settle([...voters, good]);
  expect(await fleet.listMembers(good)).not.toContainEqual(expect.objectContaining({ id }));
});

test.for(KINDS)("%s keeps its slot while a snapshot arrives slowly", LONG, async ([, found], context) => {
  const { lab, kind, fleet, voters, awaitLearner } = await openVacancy(context, found);
  for (let key = 0; key < 44; key++)
    await fleet.etcdctl(voters, "put", `k${key}`, randomBytes(50_000).toString("hex"));
  await fleet.overflowLog(voters[0]);
  const host = await fleet.provision(kind, "1s");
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
});
