/** A read fails when its leader is lost, with the error that client libraries recognise as retryable. */
import { expect, test } from "vitest";
import { etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { RawClient } from "./errors/client.ts";

test("followers fail pending reads with 'leader changed' when the leader is lost", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, requireBoth(etcd35, quorateNode));
  // Whichever member is lost, a quorate node remains.
  const cluster = await Cluster.found(lab, [etcd, quorate, quorate], { flags: [] });
  const leader = await cluster.leader();
  const clients = cluster.members
    .filter((member) => member !== leader)
    .map(({ clientPort }) => new RawClient(`127.0.0.1:${clientPort}`));
  for (const client of clients) lab.onClose(() => client.close());
  const readFromFollowers = (): Promise<string[]> =>
    Promise.all(
      clients.map(async (client) => (await client.call("etcdserverpb.KV/Range", { key: "YQ==" })).line),
    );
  // Connect first, so that the next reads arrive long before the election.
  await readFromFollowers();
  // A frozen leader keeps its connections open, so requests to it are lost.
  leader.program.kill("SIGSTOP");
  const lines = await readFromFollowers();
  expect(lines).toEqual(["14 etcdserver: leader changed", "14 etcdserver: leader changed"]);
});
