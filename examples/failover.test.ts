// Checks that a client keeps working, and loses nothing, when the leader of a cluster crashes.
import { Etcd3 } from "etcd3";
import { startCluster } from "quorate";
import { expect, onTestFinished, test, vi } from "vitest";

test("a client writes before and after the leader crashes", { timeout: 180_000 }, async () => {
  // The cluster stops at the end of this function, even if the test fails.
  await using cluster = await startCluster({ size: 3 });
  const etcd = new Etcd3({ hosts: cluster.endpoints });
  onTestFinished(() => etcd.close());
  await etcd.put("before").value("1");

  const crashed = await cluster.kill("leader");
  expect(await cluster.leader()).not.toBe(crashed);
  // A request can still go to the crashed member, so repeat it, as a real application must.
  await vi.waitFor(() => etcd.put("after").value("2").exec(), { timeout: 60_000 });

  // The restarted member has caught up with the write that it missed.
  await cluster.start(crashed);
  const restarted = cluster.members.filter(({ name }) => name === crashed);
  const direct = new Etcd3({ hosts: restarted.map(({ clientUrl }) => clientUrl) });
  onTestFinished(() => direct.close());
  expect(await direct.getAll().strings()).toEqual({ before: "1", after: "2" });
});
