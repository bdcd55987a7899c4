/** A read fails when its leader is lost, with the error that client libraries recognise as retryable. */
import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster, type ClusterMember } from "#test/support/lab/cluster.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { RawClient } from "./errors/client.ts";

test("followers fail pending reads with 'leader changed' when the leader is lost", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  // Whichever member is lost, a quorate node remains.
  const cluster = await Cluster.found(lab, [etcd, quorate, quorate], { flags: [] });
  const read = async ({ clientPort }: ClusterMember): Promise<string> => {
    const client = new RawClient(`127.0.0.1:${clientPort}`);
    return (await client.call("etcdserverpb.KV/Range", { key: "YQ==" }).finally(() => client.close())).line;
  };
  const leader = await cluster.leader();
  // A frozen leader keeps its connections open, so requests to it are lost.
  leader.program.kill("SIGSTOP");
  const lines = await Promise.all(cluster.members.filter((member) => member !== leader).map(read));
  expect(lines).toEqual(["14 etcdserver: leader changed", "14 etcdserver: leader changed"]);
});
