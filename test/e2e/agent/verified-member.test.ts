/** A joining machine finds impostors at the addresses in a signed report. */

import { expect, test } from "vitest";
import type { ClusterLocation } from "#agent/machine.ts";
import { openClusterAccess, readEtcdctlCredentials } from "#agent/member/cluster-access.ts";
import { PeerProbe } from "#agent/member/peer-probe.ts";
import { EtcdCluster } from "#agent/membership/etcd-cluster.ts";
import { Replacement } from "#agent/membership/replacement.ts";
import type { Cluster as RemoteCluster } from "#etcd-api/peers/choose-cluster.ts";
import type { Member } from "#etcd-api/peers/member.ts";
import { getMembers } from "#etcd-api/peers/peer-requests.ts";
import { formatId, withHexId } from "#etcd-api/proto/member-id.ts";
import { must } from "#lib/assert.ts";
import { silentLogger } from "#lib/log/logger.ts";
import { type EtcdBinaries, etcd35, findProgram, requireBoth } from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { Cluster } from "#test/support/lab/cluster.ts";
import { etcdctl, NOT_IN_SYNC_YET, READY, startMember, startSingleMember } from "#test/support/lab/etcd.ts";
import { eventually, observe, retryUntilAccepted } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { buildNodeConfig } from "#test/support/node-config.ts";
import { getFreePort } from "#test/support/ports.ts";
import { FakeMember } from "./fake-member.ts";

const FLAGS = ["--strict-reconfig-check=false", "--bcrypt-cost=4"];
const PASSWORD = { ETCDCTL_USER: "root:secret", ETCDCTL_INSECURE_TRANSPORT: "true" };
const NEWCOMER = { name: "new", peerUrls: ["http://127.0.0.1:1"], size: 3, replaceAfterMs: 60_000 };

function createNewcomer(
  lab: Lab,
  location: Omit<ClusterLocation, "listed"> & Partial<ClusterLocation>,
  environment: Record<string, string> = PASSWORD,
  ...flags: string[]
): { cluster: EtcdCluster; replacement: Replacement } {
  const config = buildNodeConfig(...flags);
  const access = openClusterAccess(config, readEtcdctlCredentials(environment));
  const ending = new AbortController();
  const probe = new PeerProbe(access, ending.signal);
  const cluster = new EtcdCluster(location, access, probe);
  lab.onClose(() => [ending.abort(), cluster.close()]);
  const sleep = (): Promise<void> => Promise.resolve(ending.signal.throwIfAborted());
  return {
    cluster,
    replacement: new Replacement(cluster, { now: () => performance.now(), sleep }, silentLogger),
  };
}

function waitForCluster(peerUrl = ""): Promise<RemoteCluster> {
  return eventually("all members have published their client URLs", async () => {
    const view = observe(await getMembers(peerUrl, { timeoutMs: 5000 }));
    return view.members.every(({ clientUrls }) => clientUrls.length > 0) ? view : undefined;
  });
}

async function createUnknownMember(id: bigint): Promise<Member> {
  const peer = `http://127.0.0.1:${await getFreePort()}`;
  const client = `http://127.0.0.1:${await getFreePort()}`;
  return { id, name: "fake", peerUrls: [peer], clientUrls: [client], isLearner: false };
}

async function enableAuth(lab: Lab, etcd: EtcdBinaries, url = "", ...flags: string[]): Promise<void> {
  await etcdctl(lab, etcd, [url], "3", ...flags, "user", "add", "root:secret");
  await etcdctl(lab, etcd, [url], "3", ...flags, "user", "grant-role", "root", "root");
  await etcdctl(lab, etcd, [url], "3", ...flags, "auth", "enable");
}

test("a removal that a fake member provokes and rejects is not repeated at the real cluster", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const real = await Cluster.found(lab, [etcd, etcd, etcd], { flags: FLAGS });
  const peerUrls = real.members.map(({ peerUrl }) => peerUrl);
  const { clusterId: id, members } = await waitForCluster(peerUrls[0]);
  const self = await createUnknownMember(7n);
  const fake = await new FakeMember(id, self).listen(lab);
  const bait = { id: members[0]?.id ?? 0n, name: "", peerUrls: NEWCOMER.peerUrls, clientUrls: [] };
  fake.members = [self, { ...bait, isLearner: true }];
  fake.onCall = (name) => name === "MemberRemove" && fake.close();

  const listed = (): Promise<string[]> => Promise.resolve(peerUrls);
  const { replacement } = createNewcomer(lab, { id: formatId(id), peerUrls: self.peerUrls, listed });
  const entry = await replacement.join(NEWCOMER);
  expect(fake.calls).toContain("MemberRemove");
  expect(entry).toMatchObject({
    type: "full",
    members: members.map((member) => ({ id: formatId(member.id) })),
  });
});

test("a fake that copies a dead member and claims to lead gets no call, and its metrics name no leader", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const real = await Cluster.found(lab, [etcd, etcd, etcd], { flags: FLAGS });
  const { clusterId: id, members } = await waitForCluster(real.members[0]?.peerUrl);
  const dead = await real.leader();
  await dead.program.stop("SIGKILL");
  const self = must(
    members.find(({ name }) => name === dead.name),
    () => "the leader is a member",
  );
  const behindLink = { ...self, peerUrls: [`http://127.0.0.1:${dead.listenPeerPort}`] };
  const fake = await new FakeMember(id, behindLink, members).listen(lab);

  // The others still have to elect a leader, so the fake is at first the only one that claims to lead.
  const { cluster } = createNewcomer(lab, {
    id: formatId(id),
    peerUrls: members.flatMap(({ peerUrls }) => peerUrls),
  });
  const { traffic } = await eventually("a survey succeeds", () => cluster.survey());
  expect(fake.calls).toEqual([]);
  expect(traffic.get(formatId(self.id))?.isLeader).not.toBe(true);
});

test("an etcd with the same cluster ID and CA at a former member's address gets neither the password nor the newcomer", async (context) => {
  const [lab, [etcd]] = openLab(context, requireBoth(etcd35, findProgram("openssl")));
  const authority = await makeAuthority(lab);
  const { ca } = authority;
  const { cert, key } = await authority.issue("member", ["IP:127.0.0.1"]);
  const files = [`cert-file=${cert}`, `key-file=${key}`];
  const peerTls = [...files, `trusted-ca-file=${ca}`].map((flag) => `--peer-${flag}`);
  const tls = [...FLAGS, ...peerTls, ...files.map((flag) => `--${flag}`)];
  const ctl = (url: string, ...args: string[]): Promise<string> =>
    etcdctl(lab, etcd, [url], "3", `--cacert=${ca}`, ...args);
  const ports = [await getFreePort(), await getFreePort(), await getFreePort()];
  const peerUrls = ports.map((port) => `https://127.0.0.1:${port}`);
  const start = async (at: number, dataDir = `${lab.dir}/m${at}`) => {
    const list = peerUrls.slice(0, at + 1).map((url, each) => `m${each}=${url}`);
    const state = `--initial-cluster-state=${at === 0 ? "new" : "existing"}`;
    const flags = [...tls, `--initial-cluster=${list.join()}`, state];
    const options = { name: `m${at}`, peerPort: ports[at] ?? 0, scheme: "https", dataDir, flags } as const;
    const member = await startMember(lab, etcd, options);
    await member.program.waitForOutput(READY);
    return member;
  };
  // The cluster ID is a hash of the founder's URL, so a second start without data has the same.
  const founder = await start(0);
  await ctl(founder.clientUrl, "member", "add", "m1", `--peer-urls=${peerUrls[1]}`);
  await start(1);
  await ctl(founder.clientUrl, "member", "add", "m2", `--peer-urls=${peerUrls[2]}`);
  const { clientUrl } = await start(2);
  const status = await ctl(founder.clientUrl, "endpoint", "status", "-w", "fields");
  const [id = 0n, founderId = 0n] = [/"ClusterID" : (\d+)/, /"MemberID" : (\d+)/].map((field) =>
    BigInt(field.exec(status)?.[1] ?? 0),
  );
  await ctl(clientUrl, "member", "remove", founderId.toString(16));
  await founder.program.stop("SIGKILL");
  await eventually("the others have a leader", () => ctl(clientUrl, "endpoint", "health"));
  const impostor = await start(0, `${lab.dir}/impostor`);
  for (const url of [clientUrl, impostor.clientUrl]) await enableAuth(lab, etcd, url, `--cacert=${ca}`);

  const environment = { ETCDCTL_USER: "root:secret", ETCDCTL_CACERT: ca };
  const own = "https://127.0.0.1:1";
  const flags = [...peerTls, `--initial-advertise-peer-urls=${own}`];
  const { replacement } = createNewcomer(lab, { id: formatId(id), peerUrls }, environment, ...flags);
  const logins = async (): Promise<string | undefined> =>
    /^grpc_server_started_total\{grpc_method="Authenticate".* (\d+)$/m.exec(
      await lab.ok("curl", ["-s", "--cacert", ca, `${impostor.clientUrl}/metrics`]),
    )?.[1];
  // A dry run only observes.
  const seen = await eventually("a survey succeeds", () => replacement.survey());
  expect(await logins()).toBe("0");
  expect(seen.members.map(({ name }) => name).toSorted()).toEqual(["m1", "m2"]);
  expect(await replacement.join({ ...NEWCOMER, peerUrls: [own] })).toMatchObject({ type: "added" });
  expect(await ctl(clientUrl, "--user=root:secret", "member", "list")).toContain(own);
  expect(await logins()).toBe("0");

  // With one against one, nobody can tell which is real.
  const tied = createNewcomer(
    lab,
    { id: formatId(id), peerUrls: peerUrls.slice(0, 2) },
    environment,
    ...flags,
  );
  await expect(tied.cluster.survey()).rejects.toThrow("disagree about the members");
  expect(await logins()).toBe("0");
});

test.for(selectPrograms("etcd 3.4", "etcd 3.5", "quorate node"))(
  "%s with authentication proves its identity before it gets the password",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const { peerUrl, clientUrl } = await startSingleMember(lab, etcd, "only");
    await enableAuth(lab, etcd, clientUrl);
    const { clusterId: id, members } = await waitForCluster(peerUrl);
    expect(
      (await createNewcomer(lab, { id: formatId(id), peerUrls: [peerUrl] }).cluster.survey()).members,
    ).toMatchObject(members.map(withHexId));
  },
);

test("the password is not sent to a client URL at which another member answers, nor over a second connection", async (context) => {
  const [lab] = openLab(context, etcd35);
  const self = await createUnknownMember(7n);
  const fake = await new FakeMember(1n, self).listen(lab);
  const { cluster } = createNewcomer(lab, { id: "1", peerUrls: self.peerUrls });
  const own = fake.header;
  fake.header = { ...own, memberId: 8n };
  await expect(cluster.survey()).rejects.toThrow("answers as member 8 of cluster 1, not as member 7");
  expect(fake.calls).toEqual(["Watch"]);

  fake.header = own;
  const first = await cluster.survey();
  const lock = await cluster.tryLock();
  fake.disconnect();
  fake.calls.length = 0;
  await expect(lock?.write(undefined)).rejects.toThrow("cannot write");
  await expect(cluster.remove("9", 5000)).rejects.toThrow("cannot remove");
  await lock?.release();
  expect(fake.calls).toEqual([]);
  expect((await cluster.survey()).connection).not.toBe(first.connection);

  fake.header = { ...own, clusterId: 2n };
  await expect(cluster.tryLock()).rejects.toThrow("answers as member 7 of cluster 2");
});

test("after a leader change, the newcomer verifies the new leader and promotes there", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const real = await Cluster.found(lab, [etcd, etcd], { flags: FLAGS });
  const old = await real.leader();
  const next = real.members.find((member) => member !== old);
  const learner = await real.add(etcd, (url) =>
    etcdctl(lab, etcd, [old.clientUrl], "3", "member", "add", "learner", "--learner", `--peer-urls=${url}`),
  );
  await enableAuth(lab, etcd, old.clientUrl);
  const { cluster } = createNewcomer(lab, {
    id: formatId((await waitForCluster(old.peerUrl)).clusterId),
    peerUrls: [learner.peerUrl],
  });
  await eventually("a survey succeeds", () => cluster.survey());
  await etcdctl(lab, etcd, [old.clientUrl], "3", "--user=root:secret", "move-leader", next?.id ?? "");
  await expect(cluster.survey()).rejects.toThrow(/leader/);
  await eventually("a survey succeeds at the new leader", () => cluster.survey());
  await retryUntilAccepted(NOT_IN_SYNC_YET, () => cluster.promote(learner.id, 5000));
});
