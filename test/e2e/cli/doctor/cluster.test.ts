/** Running clusters with real faults, and members that cannot join a cluster. */
import { once } from "node:events";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { etcd34, etcd35, quorateNode, requireBoth } from "#test/support/lab/binaries.ts";
import { Cluster, type ClusterMember, STEADY } from "#test/support/lab/cluster.ts";
import { etcdctl, READY, startSingleMember } from "#test/support/lab/etcd.ts";
import { eventually } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";
import { ANY_CLIENT_PORT, containing, QUORATE, runDoctor, shiftClock, waitUntilCaughtUp } from "./examine.ts";

const QUOTA_BYTES = 8_000_000;
/** An offset within the records of a new log. */
const DAMAGED_AT = 200;
/** With this delay, ten round trips take more than a second. */
const ONE_WAY_MS = 80;
const DAY_MS = 24 * 3_600_000;

/** The parts of a member's command line that doctor needs. */
const buildMemberArgs = (
  name: string,
  dataDir: string,
  peerUrl: string,
  ...flags: readonly string[]
): string[] => [
  "--",
  "etcd",
  "--name",
  name,
  "--data-dir",
  dataDir,
  "--election-timeout=50000",
  ...ANY_CLIENT_PORT,
  "--listen-peer-urls",
  peerUrl,
  "--initial-advertise-peer-urls",
  peerUrl,
  ...flags,
];

/**
 * Drops the finding about disk speed. With the default election timeout, doctor rightly reports a disk that other tests
 * keep busy.
 */
const omitDiskSpeed = (findings: Readonly<Record<string, string>>): Readonly<Record<string, string>> =>
  Object.fromEntries(Object.entries(findings).filter(([code]) => code !== "disk_slow"));

/** Cuts a member off from all others, in both directions. */
function cutOff(cluster: Cluster, member: ClusterMember): void {
  for (const other of cluster.members.filter((each) => each !== member)) {
    cluster.links.cut(member.name, other.name);
  }
}

/** Corrupts a log as a failing disk would. */
function damageLog(dataDir: string): void {
  const folder = join(dataDir, "member/wal");
  const [segment = ""] = readdirSync(folder).filter((name) => name.endsWith(".wal"));
  const file = join(folder, segment);
  const bytes = readFileSync(file);
  bytes.writeUInt8(bytes.readUInt8(DAMAGED_AT) ^ 0xff, DAMAGED_AT);
  writeFileSync(file, bytes);
}

/** Starts a slow proxy to a member, which also fakes an old etcd version. Returns the proxy's URL. */
async function startSlowOldProxy(peerUrl: string): Promise<string> {
  const port = await getFreePort();
  const server = createServer((near) => {
    const there = connect({ host: "127.0.0.1", port: Number(new URL(peerUrl).port) });
    const pass = (from: Socket, to: Socket, change: (text: string) => string): void => {
      from.on("data", (bytes: Buffer) => {
        setTimeout(() => to.write(change(bytes.toString("latin1")), "latin1"), ONE_WAY_MS);
      });
      // The close is delayed like the data, so that it cannot overtake the last response.
      from.on("error", () => undefined).on("close", () => setTimeout(() => to.destroySoon(), ONE_WAY_MS));
    };
    pass(near, there, (text) => text);
    pass(there, near, (text) => text.replace('"etcdserver":"3.5', '"etcdserver":"3.3'));
  });
  server.listen(port, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${port}`;
}

/** Writes until the quota is exhausted. */
async function fill({ clientUrl }: ClusterMember): Promise<void> {
  const value = Buffer.alloc(900_000).toString("base64");
  for (;;) {
    const answer = await fetch(`${clientUrl}/v3/kv/put`, {
      method: "POST",
      body: JSON.stringify({ key: "eA==", value }),
    });
    const text = await answer.text();
    if (text.includes("database space exceeded")) return;
    if (!answer.ok) throw new Error(text);
  }
}

test("doctor finds clock skew, a removed member and an unstarted member in a mixed cluster", async (context) => {
  const kinds = requireBoth(requireBoth(etcd34, etcd35), quorateNode);
  const [lab, [[older, newer], ours]] = openLab(context, kinds);
  const cluster = await Cluster.found(lab, [older, newer, ours], {
    flags: [...STEADY, "--strict-reconfig-check=false"],
  });
  const urls = cluster.members.map(({ clientUrl }) => clientUrl);
  const control = (...args: readonly string[]): Promise<string> => etcdctl(lab, newer, urls, "3", ...args);
  const [asked = ""] = urls;
  await waitUntilCaughtUp(lab, cluster.members);
  expect(await runDoctor(lab, [urls.join(",")])).toEqual({});
  const skewed = await runDoctor(lab, urls, { env: shiftClock(lab, 100_000) });
  expect(skewed).toEqual({ clock_skew: containing("s ahead of the members' clocks") });
  // The width of the range depends on how fast the members answered, but it always contains the true skew.
  const [, least, most] = /this machine is (\d+) to (\d+) s/.exec(skewed["clock_skew"] ?? "") ?? [];
  expect(Number(least)).toBeLessThanOrEqual(100);
  expect(Number(most)).toBeGreaterThanOrEqual(100);

  const gone = await cluster.add(newer);
  await cluster.remove(gone);
  expect(
    await runDoctor(
      lab,
      buildMemberArgs(
        gone.name,
        gone.dataDir,
        `http://127.0.0.1:${await getFreePort()}`,
        "--initial-cluster",
        cluster.initialCluster,
      ),
    ),
  ).toEqual({ member_removed: containing(gone.id) });

  const added = `http://127.0.0.1:${await getFreePort()}`;
  const printed = await control("member", "add", "late", `--peer-urls=${added}`);
  const [, id = ""] = /Member\s+(\w+) added/.exec(printed) ?? [];
  await waitUntilCaughtUp(lab, cluster.members);
  expect(await runDoctor(lab, [asked])).toEqual({
    member_unstarted: containing(added),
    even_size: containing("4 members"),
  });
  await control("member", "remove", id);
});

test("doctor finds leader changes, a cut-off member, a full database and lost quorum", async (context) => {
  const [lab, [[older, newer], ours]] = openLab(
    context,
    requireBoth(requireBoth(etcd34, etcd35), quorateNode),
  );
  const flags = [...STEADY, `--quota-backend-bytes=${QUOTA_BYTES}`];
  const cluster = await Cluster.found(lab, [older, newer, ours], { flags });
  const urls = cluster.members.map(({ clientUrl }) => clientUrl);
  const [asked = ""] = urls;

  for (let turn = 0; turn < 5; turn++) {
    const leader = await cluster.leader();
    const next = cluster.members.find((member) => member !== leader);
    await etcdctl(lab, newer, urls, "3", "move-leader", next?.id ?? "");
  }
  const leader = await cluster.leader();
  const follower = cluster.members.find((member) => member !== leader) ?? leader;
  // The restart reopens its connections. Only connections opened after the member IDs are known can be cut.
  await cluster.restart(follower);
  cutOff(cluster, follower);
  await eventually("it has noticed", async () => {
    const [, found = ""] =
      /"leader":(\d+)/.exec(
        await etcdctl(lab, newer, [follower.clientUrl], "3", "endpoint", "status", "-w", "json"),
      ) ?? [];
    return found === "" || found === "0" || undefined;
  });
  await cluster.put(leader, "/while-it-is-away", "1");
  const connected = cluster.members.filter((member) => member !== follower);
  await waitUntilCaughtUp(lab, connected);
  expect(await runDoctor(lab, [leader.clientUrl])).toEqual({
    leader_changes: containing("the leader has changed"),
    member_cut_off: containing(follower.name),
  });
  cluster.links.heal();
  await cluster.leader();

  await fill(leader);
  await waitUntilCaughtUp(lab, cluster.members);
  expect(await runDoctor(lab, [asked])).toEqual({
    leader_changes: containing(""),
    alarm_nospace: containing("is full"),
  });

  for (const member of cluster.members) if (member !== leader) await member.program.stop("SIGKILL");
  await eventually("it has noticed", async () => {
    const status = await etcdctl(lab, newer, [leader.clientUrl], "3", "endpoint", "status", "-w", "json");
    return /"leader":[1-9]/.test(status) ? undefined : true;
  });
  expect(await runDoctor(lab, [leader.clientUrl])).toEqual({
    member_unreachable: containing("the cluster has no quorum"),
    leader_changes: containing(""),
    alarm_nospace: containing(""),
  });
});

test("doctor finds a member's settings and data that conflict with the running cluster", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const one = await startSingleMember(lab, etcd, "one");
  const two = await startSingleMember(lab, etcd, "two");
  const own = `http://127.0.0.1:${await getFreePort()}`;
  const fresh = join(lab.dir, "fresh");
  const buildArgsWithMembers = (name: string, ...members: readonly string[]): string[] =>
    buildMemberArgs(name, fresh, own, "--initial-cluster", [`new=${own}`, ...members].join(","));
  const first = `one=${one.peerUrl}`;
  const second = `two=${two.peerUrl}`;

  expect(await runDoctor(lab, buildArgsWithMembers("new", first, second))).toEqual({
    clusters_differ: containing("were started with different member lists"),
  });
  expect(await runDoctor(lab, buildArgsWithMembers("other", first, second))).toEqual({
    clusters_differ: containing(""),
    name_not_in_cluster: containing('local name "other"'),
  });
  expect(await runDoctor(lab, buildArgsWithMembers("new", first))).toEqual({
    even_size: containing("2 members"),
    not_a_member: containing("is not one of its members"),
  });
  expect(await runDoctor(lab, buildArgsWithMembers("new", first), { env: shiftClock(lab, 10_000) })).toEqual({
    even_size: containing(""),
    not_a_member: containing(""),
    clock_skew: containing("behind"),
  });
  const far = await startSlowOldProxy(one.peerUrl);
  const twice = buildArgsWithMembers("new", `one=${far}`, `also=${far}`);
  expect(omitDiskSpeed(await runDoctor(lab, [...twice, "--election-timeout=1000"]))).toEqual({
    duplicate_url: containing("of one and of also"),
    not_a_member: containing(""),
    election_timeout_short: containing("ms, which is too long for an --election-timeout of 1000 ms"),
    version_skew: containing("runs etcd 3.3."),
  });
  expect(
    await runDoctor(lab, [...buildArgsWithMembers("new", first, second), "--election-timeout=10"]),
  ).toEqual({
    flags_refused: containing("--election-timeout[10ms] should be at least as 5 times"),
  });
  await two.program.stop();
  expect(
    await runDoctor(
      lab,
      buildMemberArgs("two", two.dataDir, two.peerUrl, "--initial-cluster", `${first},${second}`),
    ),
  ).toEqual({
    data_dir_old: containing("an earlier single-member cluster"),
    wrong_cluster: containing("the data directory belongs to cluster"),
  });
  damageLog(two.dataDir);
  expect(omitDiskSpeed(await runDoctor(lab, [two.dataDir]))).toEqual({
    log_damaged: containing("the log is damaged"),
  });
  await one.program.stop();
  expect(await runDoctor(lab, buildArgsWithMembers("new", first, second))).toEqual({
    peer_refused: containing("nothing is listening at"),
  });
});

/** Creates certificates from a separate CA. */
async function makePair(
  lab: Lab,
  dir: string,
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const name = args.join("").replaceAll(/\W/g, "");
  await lab.run(QUORATE, ["pki", "init", "--dir", dir]);
  await lab.ok(QUORATE, ["pki", "peer", "--dir", dir, "--name", name, ...args], { env });
  return join(lab.dir, dir, `${name}-peer`);
}

test("doctor finds misnamed, expired and untrusted peer certificates", async (context) => {
  const [lab, etcd] = openLab(context, etcd35);
  const good = await makePair(lab, "pki", ["--hosts=127.0.0.1"]);
  const misnamed = await makePair(lab, "pki", ["--hosts=10.9.9.9"]);
  const expired = await makePair(
    lab,
    "pki",
    ["--hosts=127.0.0.1", "--validity=1d"],
    shiftClock(lab, -9 * DAY_MS),
  );
  const foreign = await makePair(lab, "others", ["--hosts=127.0.0.1"]);
  const served = join(lab.dir, "served");
  const serve = (pair: string): void => {
    copyFileSync(`${pair}.key`, `${served}.key`);
    copyFileSync(`${pair}.pem`, `${served}.pem`);
  };
  const files = (pair: string): string[] => [
    `--peer-cert-file=${pair}.pem`,
    `--peer-key-file=${pair}.key`,
    "--peer-client-cert-auth",
    `--peer-trusted-ca-file=${join(lab.dir, "pki/ca.pem")}`,
  ];
  serve(good);
  const clientPort = await getFreePort();
  const peerPort = await getFreePort();
  const ownPort = await getFreePort();
  const [peerUrl, own] = [peerPort, ownPort].map((port) => `https://127.0.0.1:${port}`);
  const clientUrl = `http://127.0.0.1:${clientPort}`;
  const program = lab.start("one", etcd.etcd, [
    "--name=one",
    "--data-dir",
    join(lab.dir, "one"),
    "--initial-cluster",
    `one=${peerUrl}`,
    "--listen-peer-urls",
    peerUrl ?? "",
    "--initial-advertise-peer-urls",
    peerUrl ?? "",
    "--listen-client-urls",
    clientUrl,
    "--advertise-client-urls",
    clientUrl,
    ...files(served),
  ]);
  await program.waitForOutput(READY);
  const cluster = `one=${peerUrl},new=${own},away=${peerUrl?.replace(/\d+$/, String(await getFreePort()))}`;
  const examine = (pair: string): ReturnType<typeof runDoctor> => {
    const flags = ["--initial-cluster", cluster, ...files(pair)];
    return runDoctor(lab, buildMemberArgs("new", join(lab.dir, "new"), own ?? "", ...flags));
  };

  expect(await examine(good)).toEqual({ not_a_member: containing("") });
  expect(await runDoctor(lab, [clientUrl.replace("http:", "https:"), peerUrl ?? ""])).toEqual({
    endpoint_scheme: containing("serves http, not https"),
    endpoint_certificate: containing("requires a client certificate"),
  });
  serve(misnamed);
  expect(await examine(good)).toEqual({
    certificate_name_missing: containing("is not valid for 127.0.0.1: its names are 10.9.9.9"),
    peer_refused: containing(""),
  });
  serve(expired);
  expect(await examine(good)).toEqual({
    certificate_expired: containing("expired on"),
    peer_refused: containing(""),
  });
  serve(foreign);
  expect(await examine(good)).toEqual({
    certificate_authority: containing("signed by an untrusted CA"),
    peer_refused: containing(""),
  });
  serve(good);
  expect(await examine(foreign)).toEqual({
    certificate_authority: containing("which is not in --peer-trusted-ca-file"),
    peer_certificate: containing("requires a client certificate"),
    peer_refused: containing(""),
  });
});
