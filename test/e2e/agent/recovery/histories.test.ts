/** Records random histories as pieces, restores them, and compares the result with what the member served back then. */

import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { getAppliedPieces } from "#agent/rules/backups/restore-target.ts";
import { formatJoinUrl } from "#discovery-api/client/signed/join-url.ts";
import { toNumber } from "#etcd-api/proto/codec.ts";
import type { KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import { Compare_CompareTarget, KV, Lease } from "#etcd-api/proto/gen/rpc_pb.ts";
import { restoreMember } from "#etcd-core/data-dir/restore-member.ts";
import { foundCluster } from "#etcd-core/members/founding.ts";
import { must } from "#lib/assert.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { Random } from "#test/sim/random.ts";
import { type EtcdBinaries, QUORATE } from "#test/support/lab/binaries.ts";
import { etcdctl, type Member, READY, startAgain, startSingleMember } from "#test/support/lab/etcd.ts";
import { type Lab, openLab } from "#test/support/lab/lab.ts";
import { selectPrograms } from "#test/support/lab/matrix.ts";
import { pause } from "#test/support/lab/rig/time.ts";
import { getFreePort } from "#test/support/ports.ts";
import { SEED } from "#test/support/seed.ts";
import { KEY, openDisk, RUNNING } from "#test/unit/agent/backup/jobs/stored-machine.ts";
import {
  buildCompare,
  buildDelete,
  buildPut,
  buildRange,
  buildTxn,
  deleteOp,
  putOp,
} from "#test/unit/etcd-core/state/mvcc/support/requests.ts";
import { type Call, openCalls, startChain } from "./member-chain.ts";

const RESTORED_REVISION = 2e12;
const LONG_TTL = 1000n;
const SHORT_TTL = 2n;
const RESTORES = 3;

/** Writes at random, and remembers the keys at each revision that it sees. */
class History {
  readonly states = new Map<number, readonly KeyValue[]>();
  revision = 1;
  call: Call;
  readonly #random: Random;
  readonly #leases: bigint[] = [];
  #granted = 0n;

  constructor(call: Call, random: Random) {
    this.call = call;
    this.#random = random;
  }

  async write(count: number): Promise<void> {
    for (let step = 0; step < count; step++) {
      await this.#writeOnce().catch((error: unknown) => {
        if (!String(error).includes("lease not found")) throw error;
      });
      await this.read();
    }
  }

  async read(): Promise<void> {
    const { header, kvs } = await this.call(KV.method.range, buildRange("\0", "\0"));
    this.revision = toNumber(header?.revision ?? 0n);
    this.states.set(this.revision, kvs);
  }

  async #writeOnce(): Promise<unknown> {
    const random = this.#random;
    const drawFolder = (): string => random.pick(["a", "b", "c", "\0"]);
    const drawKey = (folder = drawFolder()): string => `${folder}/${random.below(8)}`;
    const value = "\xff".repeat(random.pick([0, 3, 5000])) + this.revision;
    const lease = random.pick([0n, 0n, ...this.#leases.slice(-3)]);
    const kind = random.below(100);
    if (kind < 50) return this.call(KV.method.put, buildPut(drawKey(), value, { lease }));
    if (kind < 70) {
      const isMissing = buildCompare(drawKey(), {
        target: Compare_CompareTarget.VERSION,
        targetUnion: { case: "version", value: 0n },
      });
      const both = [putOp(drawKey("b"), value, { lease }), deleteOp("c/", "c0"), putOp(drawKey("a"), value)];
      return this.call(
        KV.method.txn,
        buildTxn(both, [isMissing], [putOp(drawKey("c"), value), deleteOp(drawKey("a"))]),
      );
    }
    if (kind < 80) return this.call(KV.method.deleteRange, buildDelete(drawKey()));
    const folder = drawFolder();
    if (kind < 85) return this.call(KV.method.deleteRange, buildDelete(`${folder}/`, `${folder}0`));
    if (kind < 88) return this.call(Lease.method.leaseRevoke, { ID: lease });
    // Leases with an odd ID are short.
    this.#granted += BigInt(random.between(1, 2));
    this.#leases.push(this.#granted);
    return this.call(Lease.method.leaseGrant, {
      ID: this.#granted,
      TTL: this.#granted % 2n === 1n ? SHORT_TTL : LONG_TTL,
    });
  }
}

/** Starts a TCP proxy that drops all connections while it is cut. */
async function startLink(lab: Lab, target: number) {
  const sockets = new Set<Socket>();
  let isCut = false;
  const server = createServer((client) => {
    const member = connect(target, "127.0.0.1");
    for (const socket of [client, member]) {
      sockets.add(socket.on("error", () => undefined));
      if (isCut) socket.destroy();
    }
    client.pipe(member).pipe(client);
  });
  const port = await getFreePort();
  server.listen(port, "127.0.0.1");
  const setCut = (value: boolean): void => {
    isCut = value;
    if (isCut) for (const socket of sockets) socket.destroy();
  };
  lab.onClose(() => {
    server.close();
    setCut(true);
  });
  return { url: `http://127.0.0.1:${port}`, setCut };
}

const describeKeys = (kvs: readonly KeyValue[] | undefined): readonly string[] | undefined =>
  kvs?.map(
    ({ key, value, createRevision, modRevision, version, lease }) =>
      `${decodeLatin1(key)} created ${createRevision} modified ${modRevision} version ${version} lease ${lease} ${decodeLatin1(value)}`,
  );

/** Checks a member that was restored to a revision whose keys were `expected`. */
async function checkRestored(call: Call, expected: readonly KeyValue[]): Promise<void> {
  // Read at the first revision, because the short leases begin to expire at once.
  const { kvs } = await call(
    KV.method.range,
    buildRange("\0", "\0", { revision: BigInt(RESTORED_REVISION) }),
  );
  expect(describeKeys(kvs)).toEqual(describeKeys(expected));
  const lasting = expected.filter(({ lease }) => lease % 2n === 0n);
  for (const [id, keys] of Map.groupBy(lasting, ({ lease }) => lease)) {
    if (id === 0n) continue;
    const lease = await call(Lease.method.leaseTimeToLive, { ID: id, keys: true });
    expect(lease.keys.map((key) => decodeLatin1(key)).toSorted()).toEqual(
      keys.map(({ key }) => decodeLatin1(key)),
    );
    // The second TTL is for a lease that was revoked before the recorder could ask.
    expect([LONG_TTL, 60n]).toContain(lease.grantedTTL);
  }
  // A later write takes its version and its first revision from the member's index, not from the stored value.
  for (const { key, createRevision, version } of lasting) {
    await call(KV.method.put, buildPut(decodeLatin1(key)));
    expect((await call(KV.method.range, buildRange(decodeLatin1(key)))).kvs).toMatchObject([
      { createRevision, version: version + 1n },
    ]);
  }
}

/** Restores as an agent does, and starts the same program on the result. */
async function restore(
  lab: Lab,
  etcd: EtcdBinaries,
  member: Member,
  backupTo: string,
  revision: number,
): Promise<Member> {
  const dataDir = join(lab.dir, `restored-${revision}`);
  const disk = openDisk({ dataDir, backupTo });
  const query = { target: { time: "latest", revision }, readsPieces: true } as const;
  const backup = must((await disk.listBackups(undefined, RUNNING, query))?.[0], () => "there is no backup");
  await disk.fetchBackup(backup.name, undefined, RUNNING, getAppliedPieces(backup));
  const cluster = foundCluster(new Map([["m", [member.peerUrl]]]), dataDir);
  await disk.build({ source: { type: "backup" }, cluster, revision: RESTORED_REVISION }, RUNNING);
  disk.install();
  const restored = await startAgain(lab, etcd, member, { flags: [], dataDir });
  await restored.program.waitForOutput(READY);
  return restored;
}

test.for(selectPrograms("etcd 3.7", "etcd 3.5", "etcd 3.4", "etcd 3.6", "quorate node"))(
  "a restore of %s has the keys and leases of the revision that it names",
  async ([name, found], context) => {
    const [lab, etcd] = openLab(context, found);
    const random = new Random(SEED + Number(name.codePointAt(name.length - 1)));
    let member = await startSingleMember(lab, etcd, "m");
    const ctl = (command: string): Promise<string> =>
      etcdctl(lab, etcd, [member.clientUrl], "3", ...command.split(" "));
    const link = await startLink(lab, member.clientPort);
    const history = new History(openCalls(lab, member), random);
    const compact = (revision: number): Promise<unknown> =>
      history.call(KV.method.compact, { revision: BigInt(revision), physical: true });
    for (const command of ["user add root:secret", "user grant-role root root"]) await ctl(command);
    await history.write(60);
    await compact(history.revision - 5);

    const location = join(lab.dir, "backups");
    const chain = await startChain(lab, member, { location, intervalMs: 200, clientUrl: link.url });
    for (let round = 0; round < 6; round++) {
      await history.write(40);
      await chain.awaitRevision(history.revision);
      const stored = history.revision;
      link.setCut(true);
      await history.write(20);
      if (round % 2 === 0) await compact(stored);
      if (round === 3) {
        await ctl("auth enable");
        history.call = openCalls(lab, member);
      }
      await pause(random.below(1000));
      link.setCut(false);
    }
    await history.read();
    await chain.awaitRevision(history.revision);

    // A compaction during a break leaves a gap, which must end the chain.
    const last = history.revision;
    link.setCut(true);
    for (const key of ["x", "y"]) await history.call(KV.method.put, buildPut(key));
    await compact(toNumber((await history.call(KV.method.put, buildPut("z"))).header?.revision ?? 0n));
    link.setCut(false);
    expect(String(await chain.ended)).toContain("have been compacted");

    const seen = [...history.states.keys()].filter((each) => each > chain.backup.revision && each <= last);
    for (const revision of new Set([last, ...Array.from({ length: RESTORES }, () => random.pick(seen))])) {
      member = await restore(lab, etcd, member, location, revision);
      await checkRestored(openCalls(lab, member), history.states.get(revision) ?? []);
    }

    // `backup fetch` keeps the history, so one snapshot shows every revision.
    const file = join(lab.dir, "snapshot.db");
    const source = ["--backup-from", location, "--join-url", formatJoinUrl("http://127.0.0.1:1", KEY)];
    await lab.ok(QUORATE, ["backup", "fetch", file, `--revision=${last}`, ...source]);
    const dataDir = join(lab.dir, "fetched");
    const founded = foundCluster(new Map([["m", [member.peerUrl]]]), dataDir);
    await restoreMember({
      path: file,
      founded,
      name: "m",
      dataDir,
      walDir: join(dataDir, "member/wal"),
      bumpTo: undefined,
    });
    member = await startAgain(lab, etcd, member, { flags: [], dataDir });
    await member.program.waitForOutput(READY);
    const call = openCalls(lab, member);
    for (const revision of seen) {
      const { kvs } = await call(KV.method.range, buildRange("\0", "\0", { revision: BigInt(revision) }));
      expect(describeKeys(kvs), `revision ${revision}`).toEqual(describeKeys(history.states.get(revision)));
    }
    expect(seen.length).toBeGreaterThan(150);
  },
);
