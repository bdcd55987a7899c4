/**
 * Membership operations: growing and shrinking a cluster, moving a member, recovering from lost quorum, and restoring a
 * backup made with the real etcdctl.
 */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { etcd34, etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster, type ClusterMember } from "#test/support/lab/cluster.ts";
import { etcdctl, READY, startMember, startSingleMember, waitUntilHealthy } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";

const REMOVED = /the member has been permanently removed from the cluster/;

test("a cluster grows from one member to three, and shrinks back to one, through both APIs", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const cluster = await Cluster.found(lab, [node], {
    // The strict check would require connections to be 5 s old before each change.
    flags: ["--snapshot-count", "50", "--strict-reconfig-check=false"],
  });
  await cluster.fill(cluster.members, 200, "alone");
  const changeInV2 = ({ clientUrl }: ClusterMember, ...args: readonly string[]): Promise<string> =>
    etcdctl(lab, node, [clientUrl], "2", "--no-sync", "member", ...args);
  // The log has been compacted, so the new member gets a snapshot.
  await cluster.add(node);
  await cluster.add(node, (peerUrl) => changeInV2(cluster.at(0), "add", "third", peerUrl));
  await cluster.fill(cluster.members, 200, "together");
  const grown = await cluster.waitForSameTree();
  expect(grown).toContain("together-199");

  const leader = await cluster.leader();
  const others = cluster.members.filter((member) => member !== leader);
  // Remove the leader and then another member. Each logs its removal and exits cleanly.
  const [second] = others;
  if (second === undefined) throw new Error("a cluster of one");
  expect(await cluster.remove(leader, () => changeInV2(second, "remove", leader.id))).toBe(0);
  expect(await cluster.remove(second)).toBe(0);
  for (const { program } of [leader, second]) expect(program.output).toMatch(REMOVED);
  expect(cluster.members).toHaveLength(1);
  await cluster.fill(cluster.members, 50, "alone-again");
  expect(await cluster.waitForSameTree()).toContain("alone-again-49");

  // A removed member notices its removal when it restarts.
  const back = await startMember(lab, node, { ...second, flags: [] });
  expect(await back.program.waitForExit()).toMatchObject({ code: 0 });
});

test("a member moves to another address with its data", async (context) => {
  const [lab, [etcd, node]] = openLab(context, requireBoth(etcd34, quorateNode));
  const cluster = await Cluster.found(lab, [node, node, node], { flags: [] });
  const first = cluster.at(0);
  const third = cluster.at(2);
  const ctl = async (...args: readonly string[]): Promise<string> =>
    etcdctl(lab, etcd, [first.clientUrl], "2", "--no-sync", ...args);
  await ctl("set", "/before", "the move");

  await third.program.stop("SIGTERM");
  await waitUntilHealthy([first]);
  const peerPort = await getFreePort();
  const clientPort = await getFreePort();
  await ctl("member", "update", third.id, `http://127.0.0.1:${peerPort}`);
  await ctl("set", "/during", "the move");
  const dataDir = join(lab.dir, "elsewhere");
  cpSync(third.dataDir, dataDir, { recursive: true });
  const moved = await startMember(lab, node, { name: third.name, peerPort, clientPort, dataDir, flags: [] });
  await moved.program.waitForOutput(READY);
  expect(await etcdctl(lab, etcd, [moved.clientUrl], "2", "--no-sync", "get", "/during")).toBe("the move");
  await first.program.stop("SIGKILL");
  await waitUntilHealthy([moved]);
  await etcdctl(lab, etcd, [moved.clientUrl], "2", "--no-sync", "set", "/after", "the move");
  expect(await etcdctl(lab, etcd, [moved.clientUrl], "2", "--no-sync", "member", "list")).toContain(
    `peerURLs=http://127.0.0.1:${peerPort}`,
  );
});

test("a cluster that has lost its majority is rebuilt from one data directory with --force-new-cluster", async (context) => {
  const [lab, node] = openLab(context, quorateNode);
  const cluster = await Cluster.found(lab, [node, node, node]);
  const [first, second, third] = cluster.members;
  if (first === undefined || second === undefined || third === undefined) throw new Error("three members");
  await cluster.fill(cluster.members, 100, "kept");
  const tree = await cluster.waitForSameTree();
  for (const { program } of cluster.members) await program.stop("SIGKILL");
  const alone = await startMember(lab, node, { ...first, flags: ["--force-new-cluster"] });
  await alone.program.waitForOutput(READY);
  const response = await fetch(`${alone.clientUrl}/v2/keys/?recursive=true&sorted=true&quorum=true`);
  expect(await response.text()).toBe(tree);
  const listed = (await (await fetch(`${alone.clientUrl}/v2/members`)).json()) as {
    members: { id: string }[];
  };
  expect(listed.members.map(({ id }) => id)).toEqual([first.id]);
  // Later starts do not use the flag.
  await alone.program.stop("SIGKILL");
  const again = await startMember(lab, node, { ...first, flags: [] });
  await again.program.waitForOutput(READY);
  const put = await fetch(`${again.clientUrl}/v2/keys/more?value=1`, { method: "PUT" });
  expect(put.status).toBe(201);
});

test("etcd and quorate both start from the real etcdctl's backup of a node", async (context) => {
  const [lab, [[etcd, newer], node]] = openLab(
    context,
    requireBoth(requireBoth(etcd34, etcd35), quorateNode),
  );
  const member = await startSingleMember(lab, node, "m");
  const env = { ETCDCTL_API: "2" };
  for (let at = 0; at < 20; at++)
    await etcdctl(lab, etcd, [member.clientUrl], "2", "set", `/k${at}`, `${at}`);
  await member.program.stop("SIGTERM");
  // A cluster of quorate nodes has the cluster version 3.5, so etcd 3.4 cannot start from its backup.
  for (const binaries of [node, newer]) {
    const dataDir = join(lab.dir, `backup-for-${binaries.version}`);
    await lab.ok(etcd.etcdctl, ["backup", "--data-dir", member.dataDir, "--backup-dir", dataDir], { env });
    const restored = await startMember(lab, binaries, { name: "m", dataDir, flags: ["--force-new-cluster"] });
    await restored.program.waitForOutput(READY);
    expect(await etcdctl(lab, etcd, [restored.clientUrl], "2", "--no-sync", "get", "/k19")).toBe("19");
    expect(await etcdctl(lab, etcd, [restored.clientUrl], "2", "--no-sync", "set", "/new", "1")).toBe("1");
    await restored.program.stop("SIGKILL");
  }
});
