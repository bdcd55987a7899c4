/** Builds a new cluster from the files of a member that was killed under load, and starts the same program on it. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { MemberConnection } from "#etcd-api/client/member-connection.ts";
import { Compare_CompareTarget, KV, Lease } from "#etcd-api/proto/gen/rpc_pb.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { openTlsFiles } from "#net/pki/client-tls.ts";
import { etcd36, etcd37, requireBoth } from "#test/support/lab/binaries.ts";
import {
  etcdctl,
  type Member,
  READY,
  startAgain,
  startMember,
  startSingleMember,
  waitForClusterVersion,
} from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { WAIT_TIMEOUT_MS } from "#test/support/lab/program.ts";
import { getFreePort } from "#test/support/ports.ts";
import { openDisk, RUNNING } from "#test/unit/agent/backup/jobs/stored-machine.ts";
import {
  buildCompare,
  buildDelete,
  buildPut,
  buildRange,
  buildTxn,
  putOp,
} from "#test/unit/etcd-core/state/mvcc/support/requests.ts";

const REVISION = 2e12;
const FLAGS = ["--bcrypt-cost=4", "--heartbeat-interval=20", "--election-timeout=200"];
const USERS = [
  "user add root:secret",
  "user grant-role root root",
  "user add app:secret",
  "role add app",
  "role grant-permission app --prefix readwrite app/",
  "user grant-role app app",
  "auth enable",
];

const getDeadline = (): number => performance.now() + WAIT_TIMEOUT_MS;

function connect(lab: Lab, { clientUrl }: Member, name: string): MemberConnection {
  const tls = openTlsFiles({ caFile: "", certFile: "", keyFile: "" }, false);
  const connection = new MemberConnection(clientUrl, { tls, user: { name, password: "secret" } });
  lab.onClose(() => connection.close());
  return connection;
}

/** The acknowledged state of each key: its revision and lease, or undefined if it must be absent. */
type Acknowledged = Map<
  string,
  { readonly modRevision: bigint | undefined; readonly lease: bigint } | undefined
>;

/** A key has no entry in `acknowledged` while a write to it is in flight, because either outcome is then right. */
async function writeRound(app: MemberConnection, round: number, acknowledged: Acknowledged): Promise<void> {
  const key = `app/${round}`;
  const { ID: lease } = await app.call(
    Lease.method.leaseGrant,
    { ID: BigInt(round), TTL: 3600n },
    getDeadline(),
  );
  const put = await app.call(KV.method.put, buildPut(key, "first"), getDeadline());
  const isUnchanged = buildCompare(key, {
    target: Compare_CompareTarget.MOD,
    targetUnion: { case: "modRevision", value: put.header?.revision ?? 0n },
  });
  const swap = await app.call(
    KV.method.txn,
    buildTxn([putOp(key, "second", { lease })], [isUnchanged]),
    getDeadline(),
  );
  acknowledged.set(key, { modRevision: swap.header?.revision, lease });
  await app.call(KV.method.txn, buildTxn([putOp(key, "too late")], [isUnchanged]), getDeadline());
  if (round % 4 > 1) return;
  acknowledged.delete(key);
  if (round % 4 === 0) await app.call(KV.method.deleteRange, buildDelete(key), getDeadline());
  else await app.call(Lease.method.leaseRevoke, { ID: lease }, getDeadline());
  acknowledged.set(key, undefined);
}

async function killUnderLoad(lab: Lab, member: Member): Promise<Acknowledged> {
  const app = connect(lab, member, "app");
  const acknowledged: Acknowledged = new Map([["denied", undefined]]);
  await expect(app.call(KV.method.put, buildPut("denied"), getDeadline())).rejects.toThrow(
    "permission denied",
  );
  let round = 0;
  const writeUntil = async (last: number): Promise<void> => {
    while (round < last) await writeRound(app, ++round, acknowledged);
  };
  const others = Promise.allSettled(Array.from({ length: 7 }, () => writeUntil(1000)));
  await writeUntil(30);
  await connect(lab, member, "root").call(KV.method.compact, { revision: 20n }, getDeadline());
  await writeUntil(round + 30);
  await member.program.stop("SIGKILL");
  app.close();
  await others;
  return acknowledged;
}

// The node's database has another format than etcd's, so the build reads it with other code.
test.for([
  ...selectPrograms("etcd 3.4", "etcd 3.5", "etcd 3.6", "etcd 3.7"),
  ...selectPrograms("quorate node"),
])(
  "a cluster that is built from %s after kill -9 has every acknowledged write",
  async ([, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const peerPort = await getFreePort();
    const flags = [...FLAGS, `--initial-cluster=m=http://127.0.0.1:${peerPort}`];
    let member = await startMember(lab, etcd, {
      name: "m",
      peerPort,
      flags: [...flags, "--snapshot-count=1"],
    });
    const { dataDir, clientUrl, peerUrl } = member;
    const ctl = (command: string): Promise<string> =>
      etcdctl(lab, etcd, [clientUrl], "3", ...command.split(" "));
    await member.program.waitForOutput(READY);
    await waitForClusterVersion(clientUrl);
    await ctl("put early write");
    await member.program.stop("SIGKILL");
    // This copy gets the final log, but keeps its early database. So the replay alone must reproduce all that follows.
    const lagging = join(lab.dir, "lagging");
    cpSync(join(dataDir, "member/snap"), join(lagging, "member/snap"), { recursive: true });

    member = await startAgain(lab, etcd, member, { flags });
    await member.program.waitForOutput(READY);
    for (const command of USERS) await ctl(command);
    const acknowledged = await killUnderLoad(lab, member);
    cpSync(join(dataDir, "member/wal"), join(lagging, "member/wal"), { recursive: true });

    for (const source of [dataDir, lagging]) {
      const disk = openDisk({ dataDir: source });
      expect(await disk.inspectData(RUNNING)).toMatchObject({
        members: [{ name: "m", peerUrls: [peerUrl], clientUrls: [clientUrl], isLearner: false }],
        contents: { lastEntry: { term: 3 } },
      });
      const cluster = foundCluster(new Map([["m", [peerUrl]]]), source);
      await disk.build({ source: { type: "data" }, cluster, revision: REVISION }, RUNNING);
      disk.install();
      member = await startAgain(lab, etcd, member, { flags, dataDir: source });
      await member.program.waitForOutput(READY);

      const root = connect(lab, member, "root");
      const { header, kvs } = await root.call(KV.method.range, buildRange("\0", "\0"), getDeadline());
      const stored = new Map(
        kvs.map(({ key, modRevision, lease }) => [decodeLatin1(key), { modRevision, lease }]),
      );
      expect(header).toMatchObject({ clusterId: cluster.id, revision: BigInt(REVISION) });
      expect([...acknowledged.keys()].map((key) => [key, stored.get(key)])).toEqual([...acknowledged]);
      expect(stored.has("early")).toBe(true);
      const app = connect(lab, member, "app");
      await expect(app.call(KV.method.put, buildPut("denied"), getDeadline())).rejects.toThrow(
        "permission denied",
      );
      const put = await app.call(KV.method.put, buildPut("app/new", "", { lease: 2n }), getDeadline());
      expect(put.header?.revision).toBe(BigInt(REVISION + 1));
    }
  },
);

test("etcd 3.6 starts on a cluster that is built from the data of 3.7", async (context) => {
  const [lab, [older, newer]] = openLab(context, requireBoth(etcd36, etcd37));
  const member = await startSingleMember(lab, newer, "m");
  const { dataDir, clientUrl, peerUrl } = member;
  await etcdctl(lab, newer, [clientUrl], "3", "put", "key", "kept");
  await member.program.waitForOutput(/updated storage version/);
  await member.program.stop();

  const disk = openDisk({ dataDir });
  const cluster = foundCluster(new Map([["m", [peerUrl]]]), "new");
  await disk.build({ source: { type: "data" }, cluster, revision: REVISION }, RUNNING);
  disk.install();
  const { program } = await startAgain(lab, older, member, { flags: [] });
  await program.waitForOutput(READY);
  expect(await etcdctl(lab, older, [clientUrl], "3", "get", "key")).toContain("kept");
});
