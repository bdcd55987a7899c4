/** The etcd client while members of a real cluster are paused, cut off and killed. */
import { expect, test } from "vitest";
import { EtcdClient } from "#etcd-api/client/etcd-client.ts";
import { EtcdKeyspace } from "#etcd-api/client/etcd-keyspace.ts";
import type { Txn } from "#etcd-api/client/keyspace.ts";
import { must } from "#lib/assert.ts";
import { etcd35 } from "#test/support/lab/binaries.ts";
import { Cluster, type ClusterMember } from "#test/support/lab/cluster.ts";
import { startSingleMember } from "#test/support/lab/etcd.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";

const KEY = { key: "key" };
const PUT: Txn = { compare: [], success: [{ type: "put", ...KEY, value: "value" }] };

test("the etcd client fails over from a faulty member, but never to another cluster", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const [cluster, stranger] = await Promise.all([
    Cluster.found(lab, [etcd, etcd, etcd], { flags: [] }),
    startSingleMember(lab, etcd, "stranger"),
  ]);
  const all = cluster.members.map(({ clientUrl }) => clientUrl);
  let published = all.slice(0, 1);
  const client = new EtcdClient({ endpoints: () => Promise.resolve(published), probeKey: "probe" });
  const keyspace = new EtcdKeyspace(client);
  lab.onClose(() => client.close());
  await keyspace.txn(PUT, WAIT_TIMEOUT_MS);
  published = all;

  const expectFailover = async (fail: (member: ClusterMember) => unknown): Promise<ClusterMember> => {
    const watch = keyspace.watch({ key: "other" }, 0, context.signal)[Symbol.asyncIterator]();
    await watch.next();
    const member = must(
      cluster.members.find(({ clientUrl }) => clientUrl === client.endpoint),
      () => "no member is in use",
    );
    await fail(member);
    await expect(watch.next()).rejects.toMatchObject({ outcome: "unavailable" });
    expect((await keyspace.range(KEY, WAIT_TIMEOUT_MS)).count).toBe(1);
    expect(client.endpoint).not.toBe(member.clientUrl);
    return member;
  };

  const paused = await expectFailover(async ({ program }) => {
    program.kill("SIGSTOP");
    await expect(keyspace.txn(PUT, WAIT_TIMEOUT_MS)).rejects.toMatchObject({ outcome: "unknown" });
  });
  paused.program.kill("SIGCONT");
  await expectFailover(({ name }) => {
    for (const other of cluster.members) cluster.links.cut(name, other.name);
  });
  cluster.links.heal();
  await expectFailover(({ program }) => program.stop("SIGKILL"));

  published = [stranger.clientUrl];
  await Promise.all(cluster.members.map(({ program }) => program.stop("SIGKILL")));
  await expect.poll(() => keyspace.range(KEY, 100).catch(String)).toContain("the member belongs to cluster");
  await expect(keyspace.txn(PUT, 100)).rejects.toMatchObject({ outcome: "unavailable" });
});
