/** The checks that precede a member change, against real etcd. */

import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openClusterAccess, readEtcdctlCredentials } from "#agent/member/cluster-access.ts";
import { PeerProbe } from "#agent/member/peer-probe.ts";
import { tryEtcd } from "#agent/member/process/try-etcd.ts";
import { EtcdCommand } from "#agent/member/settings/etcd-command.ts";
import { EtcdCluster } from "#agent/membership/etcd-cluster.ts";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { ETCDS, etcd35 } from "#test/support/lab/binaries.ts";
import { etcdctl, startAgain, startSingleMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { withAgent } from "#test/support/lab/fleet/under-join.ts";
import { openLab } from "#test/support/lab/lab.ts";
import { Quorate } from "#test/support/lab/quorate.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { getFreePort } from "#test/support/ports.ts";
import { createTemporaryFolder } from "#test/support/temporary-folder.ts";

test.for(ETCDS)("a trial start of %s names a bad setting, and leaves no data", async ([, found], context) => {
  const [, { etcd, version }] = openLab(context, found);
  const dataDir = createTemporaryFolder();
  const peer = `http://127.0.0.1:${await getFreePort()}`;
  const client = `http://127.0.0.1:${await getFreePort()}`;
  const urls = `--listen-peer-urls=${peer} --initial-advertise-peer-urls=${peer} --listen-client-urls=${client} --advertise-client-urls=${client}`;
  const trial = (flag: string, environment = {}): ReturnType<typeof tryEtcd> => {
    const argv = [etcd, `--data-dir=${dataDir}`, ...urls.split(" "), flag];
    return tryEtcd(
      new EtcdCommand({ argv, environment }, { discovery: "http://service/token" }),
      context.signal,
    );
  };
  expect(await trial("--name=a")).toEqual({ own: version });
  expect(await trial("--log-outputs=/dev/null", { ETCD_LOGGER: "zap" })).toEqual({ own: version });
  await expect(trial("--quota-backend-byts=1")).rejects.toThrow("not defined: -quota-backend-byts");
  await expect(trial("--name=a", { ETCD_HEARTBEAT_INTERVAL: "900" })).rejects.toThrow("--election-timeout");
  await expect(trial("--listen-client-urls=http://192.0.2.1:1")).rejects.toThrow("cannot assign");
  expect(readdirSync(dataDir, { recursive: true })).toEqual(["agent"]);
});

test("a survey sees a learner that started on another cluster's database, and an alarm", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const [voter, other] = await Promise.all([
    startSingleMember(lab, etcd, "voter"),
    startSingleMember(lab, etcd, "other"),
  ]);
  await etcdctl(lab, etcd, [other.clientUrl], "3", "put", "old", "100");
  await other.program.stop();
  const ctl = (...args: string[]): Promise<string> => etcdctl(lab, etcd, [voter.clientUrl], "3", ...args);
  await ctl("member", "add", "other", "--learner", `--peer-urls=${other.peerUrl}`);
  const dataDir = join(lab.dir, "mixed");
  cpSync(join(other.dataDir, "member/snap/db"), join(dataDir, "member/snap/db"));
  const flags = [
    `--initial-cluster=voter=${voter.peerUrl},other=${other.peerUrl}`,
    "--initial-cluster-state=existing",
  ];
  await startAgain(lab, etcd, other, { dataDir, flags });

  const config = buildNodeConfig();
  const access = openClusterAccess(config, readEtcdctlCredentials({}));
  const { clusterId: id } = await getMembers(voter.peerUrl, { timeoutMs: 60_000 });
  const location = { id: formatId(id), peerUrls: [voter.peerUrl], listed: () => Promise.resolve([]) };
  const cluster = new EtcdCluster(location, access, new PeerProbe(access, new AbortController().signal));
  lab.onClose(() => cluster.close());
  const [learner, own] = [other, voter].map(({ name, peerUrl }) => ({
    id: "0",
    name,
    peerUrls: [peerUrl],
    clientUrls: [],
    isLearner: false,
  }));
  await eventually(
    "the keys differ",
    async () => (learner && own && (await cluster.hasDifferentKeys(learner, [own]))) || undefined,
  );
  expect(own && (await cluster.hasDifferentKeys(own, [own]))).toBe(false);

  await fetch(`${voter.clientUrl}/v3/maintenance/alarm`, {
    method: "POST",
    body: '{"action":1,"memberID":"1","alarm":1}',
  });
  expect(await eventually("a survey succeeds", async () => (await cluster.survey()).alarm)).toContain(
    "NOSPACE",
  );
});

test("a member with another cluster's data rejects an open token that nobody has used", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const [service, member] = await Promise.all([Quorate.start(lab), startSingleMember(lab, etcd, "a")]);
  const wrapped = withAgent(etcd, await service.newToken("size=3"));
  const { program } = await startAgain(lab, wrapped, member, { flags: [] });
  await program.waitForOutput(/quorate adopt|starting etcd with its data/);
  expect(program.output).toContain("0 of 3 members have registered");
});
