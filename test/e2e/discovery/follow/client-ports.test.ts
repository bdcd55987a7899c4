/** What real members answer at their client ports, and what the questions cost them. */
import { describe, expect, test } from "vitest";
import { PeerAsker } from "#discovery/follow/peer-asker.ts";
import type { ClientAnswer } from "#discovery/rules/follow/look.ts";
import {
  type EtcdBinaries,
  etcd34,
  etcd35,
  etcd37,
  hasPatch,
  pinQuorateTo,
  quorateNode,
} from "#test/support/lab/binaries.ts";
import { makeAuthority } from "#test/support/lab/certificates.ts";
import { etcdctl, type Member, READY, startAgain, startMember } from "#test/support/lab/etcd.ts";
import { eventually, observe } from "#test/support/lab/eventually.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { getFreePort } from "#test/support/ports.ts";

/** Each release answers in its own way, so all of them always run. */
const PROGRAMS = [
  ["etcd 3.4", etcd34],
  ["etcd 3.5", etcd35],
  ["etcd 3.7", etcd37],
  ["quorate node", quorateNode],
] as const;
const LOOPBACK = { allowsName: () => false, allowsAddress: (address: string) => address === "127.0.0.1" };
const QUICK = ["--heartbeat-interval=50", "--election-timeout=500", "--bcrypt-cost=4"];
const LOOKS = 50;
/** The counters of Raft entries and of failed requests. */
const COSTS =
  /^(?:grpc_server_handled_total\{(?!.*"OK")|etcd_server_proposals_(?:committed|failed)_total|etcd_server_health_failures|etcd_http_failed).* [^0]\S*$/gm;
/** A member logs this on a busy machine, whether or not anybody looks. */
const SLOW_MACHINE = /^.*failed to send out heartbeat on time.*\n/gm;

interface Watched extends Member {
  readonly metricsUrl: string;
}

const createAsker = (): PeerAsker => new PeerAsker(LOOPBACK, new AbortController().signal, () => undefined);
const ask = (url: string, wantsUser = false): Promise<ClientAnswer> =>
  createAsker().askClientPort(url, wantsUser);
const flipScheme = (url: string): string =>
  url.replace(/^https?/, (old) => (old === "http" ? "https" : "http"));
const readMetrics = async ({ metricsUrl }: Watched): Promise<string> =>
  (await fetch(`${metricsUrl}/metrics`)).text();

/** Whether Status needs a user. A node behaves like etcd 3.5.16 unless it is pinned to another version. */
function isStatusPrivate(etcd: EtcdBinaries): boolean {
  return etcd.version.startsWith("3.7.") || (etcd.version.startsWith("3.5.") && hasPatch(etcd, 30));
}

/** Starts a cluster of one, and waits for the last write of its start. */
async function startAlone(
  lab: Lab,
  etcd: EtcdBinaries,
  scheme: "http" | "https",
  more: readonly string[] = [],
): Promise<Watched> {
  const peerPort = await getFreePort();
  const metricsUrl = `http://127.0.0.1:${await getFreePort()}`;
  const cluster = `--initial-cluster=a=${scheme}://127.0.0.1:${peerPort}`;
  const flags = [cluster, `--listen-metrics-urls=${metricsUrl}`, ...QUICK, ...more];
  const member = { ...(await startMember(lab, etcd, { name: "a", peerPort, scheme, flags })), metricsUrl };
  await member.program.waitForOutput(READY);
  await eventually("the cluster has a version", async () =>
    /^etcd_cluster_version\{.*\} 1/m.test(observe(await readMetrics(member))) ? true : undefined,
  );
  // etcd 3.7 then brings its storage to that version, within four seconds.
  if (etcd.version.startsWith("3.7")) await member.program.waitForOutput(/updated storage version/);
  return member;
}

async function makeTlsFlags(lab: Lab): Promise<{ flags: string[]; ca: string }> {
  const authority = await makeAuthority(lab);
  const { cert, key } = await authority.issue("member", ["IP:127.0.0.1"]);
  const flags = ["", "peer-"].flatMap((port) => [`--${port}cert-file=${cert}`, `--${port}key-file=${key}`]);
  return { flags, ca: authority.ca };
}

/** Looks as the service does, and returns the answer at the client port. */
async function expectFreeLooks(member: Watched): Promise<ClientAnswer> {
  const first = await ask(member.clientUrl);
  const costs = (await readMetrics(member)).match(COSTS);
  expect(costs?.join()).toContain("proposals_committed_total");
  const mark = member.program.mark();
  for (let look = 0; look < LOOKS; look++) {
    const asker = createAsker();
    await asker.askForMembers([member.peerUrl]);
    expect(asker.answers).toMatchObject([{ cluster: { members: [{ name: "a" }] } }]);
    expect((await asker.askClientPort(member.clientUrl, first.type === "health")).type).toBe(first.type);
  }
  expect((await readMetrics(member)).match(COSTS)).toEqual(costs);
  expect(member.program.output.slice(mark).replaceAll(SLOW_MACHINE, "")).toBe("");
  return first;
}

async function enableUsers(lab: Lab, etcd: EtcdBinaries, member: Member, ...flags: string[]): Promise<void> {
  for (const command of ["user add root:x", "role add root", "user grant-role root root", "auth enable"])
    await etcdctl(lab, etcd, [member.clientUrl], "3", ...flags, ...command.split(" "));
}

describe.for(PROGRAMS)("%s", ([, program]) => {
  test.concurrent.for(["http", "https"] as const)(
    "looks over %s leave no trace, with and without users, and the other scheme gets no answer",
    async (scheme, context) => {
      const [lab, etcd] = openLab(context, program);
      const tls = scheme === "https" ? await makeTlsFlags(lab) : undefined;
      const member = await startAlone(lab, etcd, scheme, tls?.flags);
      const trust = tls === undefined ? [] : [`--cacert=${tls.ca}`];
      const printed = await etcdctl(
        lab,
        etcd,
        [member.clientUrl],
        "3",
        ...trust,
        "endpoint",
        "status",
        "-wfields",
      );
      const read = (field: string): bigint =>
        BigInt(new RegExp(`"${field}" : (\\d+)`).exec(printed)?.[1] ?? -1);
      expect(await expectFreeLooks(member)).toEqual({
        type: "status",
        clusterId: read("ClusterID").toString(16),
        leaderId: read("Leader").toString(16),
        version: /"Version" : "(.*)"/.exec(printed)?.[1],
        revision: 1n,
        raftIndex: read("RaftIndex"),
        dbBytes: expect.toSatisfy((bytes: number) => bytes > 0),
        alarms: [],
      });

      await enableUsers(lab, etcd, member, ...trust);
      const { type } = await expectFreeLooks(member);
      expect(type).toBe(isStatusPrivate(etcd) ? "health" : "status");
      expect(await ask(member.clientUrl, true)).toEqual({ type: "health", hasLeader: true });

      // Without TLS, a node rejects the handshake with an HTTP response.
      const isAnswered = etcd.version === "quorate" && scheme === "http";
      expect(await ask(flipScheme(member.clientUrl))).toEqual({ type: isAnswered ? "locked" : "closed" });
    },
  );

  test.concurrent("a port that demands a certificate is locked", async (context) => {
    const [lab, etcd] = openLab(context, program);
    const { flags, ca } = await makeTlsFlags(lab);
    const demands = ["", "peer-"].flatMap((port) => [
      `--${port}client-cert-auth`,
      `--${port}trusted-ca-file=${ca}`,
    ]);
    const member = await startAlone(lab, etcd, "https", [...flags, ...demands]);
    expect(await ask(member.clientUrl)).toEqual({ type: "locked" });
    const asker = createAsker();
    await asker.askForMembers([member.peerUrl]);
    expect(asker).toMatchObject({ locked: [member.peerUrl], refused: [] });
  });

  test.concurrent("a full database shows as an alarm", async (context) => {
    const [lab, etcd] = openLab(context, program);
    const member = await startAlone(lab, etcd, "http", ["--quota-backend-bytes=1"]);
    await expect(etcdctl(lab, etcd, [member.clientUrl], "3", "put", "a", "b")).rejects.toThrow(
      /space exceeded/,
    );
    const answer = await ask(member.clientUrl);
    const leaderId = answer.type === "status" && answer.leaderId;
    expect(answer).toMatchObject({ alarms: [{ member: leaderId, type: "NOSPACE" }] });
  });

  test.concurrent("a member without a quorum has no leader, and does not serve after a restart", async (context) => {
    const [lab, etcd] = openLab(context, program);
    const ports = [await getFreePort(), await getFreePort()] as const;
    const flags = [
      `--initial-cluster=a=http://127.0.0.1:${ports[0]},b=http://127.0.0.1:${ports[1]}`,
      ...QUICK,
    ];
    const a = await startMember(lab, etcd, { name: "a", peerPort: ports[0], flags });
    const b = await startMember(lab, etcd, { name: "b", peerPort: ports[1], flags });
    await a.program.waitForOutput(READY);
    await b.program.stop("SIGKILL");
    expect(await ask(b.clientUrl)).toEqual({ type: "refused" });
    await eventually("a has lost its leader", async () => {
      const answer = observe(await ask(a.clientUrl));
      return (answer.type === "status" && answer.leaderId === undefined) || undefined;
    });
    expect(await ask(a.clientUrl, true)).toEqual({ type: "health", hasLeader: false });

    await startAgain(lab, etcd, a, { flags });
    await eventually(
      "a answers at its peer port",
      async () => (await fetch(`${a.peerUrl}/members`)).ok || undefined,
    );
    expect(await ask(a.clientUrl)).toEqual({ type: "mute" });
  });
});

test("a node of version 3.6 with users answers the health check, which leaves no trace", async (context) => {
  const [lab, node] = openLab(context, pinQuorateTo("3.6"));
  const member = await startAlone(lab, { ...node, version: "quorate" }, "http");
  await enableUsers(lab, node, member);
  expect(await expectFreeLooks(member)).toEqual({ type: "health", hasLeader: true });
});
