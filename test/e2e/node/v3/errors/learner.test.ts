/** The errors that need a second member, and the failover of clients that depends on their codes. */
import { expect, test } from "vitest";
import {
  type EtcdBinaries,
  etcd35,
  etcd36,
  etcd37,
  pinQuorateTo,
  requireBoth,
} from "#test/support/lab/binaries.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { etcdctl, type Member, waitForClusterVersion } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { RawClient } from "./client.ts";

const PUTS = 20;

async function startWithLearner(
  lab: Lab,
  server: EtcdBinaries,
): Promise<readonly [voter: Member, learner: Member]> {
  const cluster = await Cluster.found(lab, [server], { flags: [] });
  const voter = cluster.at(0);
  await waitForClusterVersion(voter.clientUrl);
  const learner = await cluster.add(server, (peerUrl) =>
    etcdctl(lab, server, [voter.clientUrl], "3", "member", "add", "l", "--learner", `--peer-urls=${peerUrl}`),
  );
  return [voter, learner];
}

async function collectRejections(lab: Lab, { clientPort }: Member): Promise<readonly string[]> {
  const client = new RawClient(`127.0.0.1:${clientPort}`);
  lab.onClose(() => client.close());
  return [
    (await client.call("etcdserverpb.KV/Put", { key: "YQ==" })).line,
    ...(await client.callBidiStream("etcdserverpb.Watch/Watch", [[{ createRequest: { key: "YQ==" } }, 1]])),
    (await client.callGateway("etcdserverpb.KV/Put", { key: "YQ==" }, {})).slice(0, "HTTP 400".length),
  ];
}

test.for([
  ["3.5", etcd35, etcd35, 14, 503],
  ["3.6", etcd36, etcd37, 9, 400],
  ["3.7", etcd37, etcd37, 9, 400],
] as const)(
  "a learner responds like etcd %s, so that etcdctl fails over",
  async ([minor, real, client, code, status], context) => {
    const [lab, [[etcd, ctl], node]] = openLab(
      context,
      requireBoth(requireBoth(real, client), pinQuorateTo(minor)),
    );
    const [theirs, ours] = await Promise.all([startWithLearner(lab, etcd), startWithLearner(lab, node)]);
    const rejection = `${code} etcdserver: rpc not supported for learner`;
    for (const [, learner] of [theirs, ours])
      expect(await collectRejections(lab, learner)).toEqual([rejection, rejection, `HTTP ${status}`]);
    const endpoints = ours.map(({ clientUrl }) => clientUrl);
    for (let put = 0; put < PUTS; put++)
      expect(await etcdctl(lab, ctl, endpoints, "3", "put", "k", "v")).toMatch(/^OK$/m);
  },
);
