/** A read fails when its leader is lost, with the error that client libraries recognise as retryable. */
import { expect, test } from "vitest";
import { both, etcd35, quorateNode } from "./support/binaries.ts";
import { Cluster } from "./support/cluster.ts";
import { eventually } from "./support/eventually.ts";
import { openLab } from "./support/lab.ts";
import { RawClient } from "./v3-errors/client.ts";

test("followers refuse the reads that a lost leader was to confirm", async (context) => {
  const [lab, [etcd, quorate]] = openLab(context, both(etcd35, quorateNode));
  // Whichever member is lost, a quorate node remains.
  const cluster = await Cluster.found(lab, [etcd, quorate, quorate], { flags: [] });
  const leader = await cluster.leader();
  const followers = cluster.members.filter((member) => member !== leader);
  const refused = followers.map(async ({ clientPort }) => {
    const client = new RawClient(`127.0.0.1:${clientPort}`);
    lab.onClose(() => client.close());
    // Keep a read in flight, even if the election takes so long that earlier reads time out.
    return eventually("a read is refused with its leader", async () => {
      const { line } = await client.ask("etcdserverpb.KV/Range", { key: "YQ==" });
      return line === "14 etcdserver: leader changed" ? true : undefined;
    });
  });
  // A frozen leader keeps its connections open, so requests to it are lost.
  leader.program.kill("SIGSTOP");
  expect(await Promise.all(refused)).toEqual([true, true]);
});
