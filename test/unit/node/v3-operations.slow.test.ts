/** The v3 operations of whole members, with real files and sockets. */

import { create } from "@bufbuild/protobuf";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { toNumber } from "#etcd-api/proto/codec.ts";
import type { RangeResult } from "#etcd-api/proto/gen/results_pb.ts";
import {
  AuthDisableRequestSchema,
  AuthEnableRequestSchema,
  AuthUserAddRequestSchema,
  AuthUserGrantRoleRequestSchema,
  CompactionRequestSchema,
  DowngradeRequest_DowngradeAction,
  LeaseGrantRequestSchema,
  PutRequestSchema,
  RangeRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";
import { BboltDatabase } from "#etcd-core/bbolt/database.ts";
import type { BackendView } from "#etcd-core/storage/backend.ts";
import { SegmentFile } from "#etcd-core/wal/segment-file.ts";
import { must } from "#lib/assert.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import { withRpcErrors } from "#node/api/v3/with-rpc-errors.ts";
import type { Engine } from "#node/member/engine.ts";
import type { RunningNode } from "#node/member/start.ts";
import { stopClock } from "#test/support/stop-clock.ts";
import {
  failIfBootstrapped,
  joinCluster,
  Lab,
  LONG_ELECTION_TIMEOUT,
  type MemberSlot,
  newCluster,
  waitUntil,
} from "./member/running.ts";

let lab: Lab;
beforeEach(() => {
  lab = new Lab();
});
afterEach(async () => {
  await lab.end();
});

async function startOneMember(flags: readonly string[] = []): Promise<RunningNode> {
  const place = await lab.reserveSlot("a");
  const node = await lab.start(place, newCluster([place]), flags);
  await node.ready;
  return node;
}

interface Three {
  readonly leader: RunningNode;
  readonly followers: readonly RunningNode[];
  readonly getPlace: (node: RunningNode) => MemberSlot;
}

async function startThreeMembers(flags: readonly string[] = []): Promise<Three> {
  const places = [await lab.reserveSlot("a"), await lab.reserveSlot("b"), await lab.reserveSlot("c")];
  const nodes = await Promise.all(places.map((place) => lab.start(place, newCluster(places), flags)));
  await Promise.all(nodes.map(({ ready }) => ready));
  const leader = nodes.find(({ v3 }) => v3.node.isLeader);
  if (leader === undefined) throw new Error("nobody leads");
  await waitUntil(() => nodes.every(({ v3 }) => v3.node.clusterVersion === "3.5.0"));
  const getPlace = (node: RunningNode): MemberSlot =>
    must(places[nodes.indexOf(node)], () => "it has no place");
  return { leader, followers: nodes.filter((node) => node !== leader), getPlace };
}

async function put({ v3 }: RunningNode, key: string, value: string, lease = 0n): Promise<number> {
  const request = create(PutRequestSchema, { key: encodeLatin1(key), value: encodeLatin1(value), lease });
  const { header } = await v3.node.propose("put", request);
  return toNumber(header?.revision ?? 0n);
}

const range = ({ v3 }: RunningNode, key: string): RangeResult =>
  v3.node.machine.kv.range(create(RangeRequestSchema, { key: encodeLatin1(key) }));

describe("one member", () => {
  test("syncs on the main thread for a lone writer, but not while a client reads or holds a lease", async () => {
    const node = await startOneMember();
    // With a stopped clock, every flush counts as fast.
    stopClock();
    const blocking = vi.spyOn(SegmentFile.prototype, "writeBlocking");
    const isBlockingWith = async (between: () => unknown): Promise<boolean> => {
      blocking.mockClear();
      for (let count = 0; count < 150; count += 1) {
        between();
        await put(node, "k", "v");
      }
      return blocking.mock.calls.length > 0;
    };
    expect(await isBlockingWith(() => range(node, "k"))).toBe(false);
    expect(await isBlockingWith(() => node.v2.store.get("/", false, false, 0n))).toBe(false);
    expect(await isBlockingWith(() => node.v2.store.get("/2/enabled", false, false, 0n))).toBe(true);
    await node.v3.node.propose("leaseGrant", create(LeaseGrantRequestSchema, { ID: 7n, TTL: 100n }));
    expect(await isBlockingWith(() => undefined)).toBe(false);
  });

  test("keeps its v3 keys and leases across a restart", async () => {
    const place = await lab.reserveSlot("a");
    const node = await lab.start(place, newCluster([place]));
    await node.ready;
    for (let at = 0; at < 20; at += 1) await put(node, `k${at % 3}`, `v${at}`);
    await node.v3.node.propose("leaseGrant", create(LeaseGrantRequestSchema, { ID: 7n, TTL: 60n }));
    await put(node, "leased", "v", 7n);
    const { revision } = node.v3.node.machine.kv;
    const { hash } = await node.v3.database.hashKv(0);
    await node.stop();
    const again = await lab.start(place, failIfBootstrapped);
    await again.ready;
    await again.v3.node.linearize();
    expect(again.v3.node.machine.kv.revision).toBe(revision);
    expect((await again.v3.database.hashKv(0)).hash).toBe(hash);
    expect(again.v3.node.machine.lessor.listKeys(7n)).toEqual(["leased"]);
    expect(await again.v3.leases.leaseKeepAlive(7n)).toBe(60);
  });

  test("commits the backend after the batch interval, and at the batch limit", async () => {
    const node = await startOneMember(["--backend-batch-interval=50ms", "--backend-batch-limit=5"]);
    const { backend } = node.v3.node.machine;
    await put(node, "k", "v");
    await waitUntil(() => backend.changes === 0);
    await Promise.all(Array.from({ length: 20 }, (_, at) => put(node, `k${at}`, "v")));
    expect(backend.changes).toBeLessThan(20);
  });

  test("delivers both past and new events to a watcher", async () => {
    const node = await startOneMember();
    const seen: number[] = [];
    const receiver = {
      isReady: true,
      onEvents: (_: unknown, { events }: { readonly events: readonly { readonly modRevision: number }[] }) =>
        void seen.push(...events.map(({ modRevision }) => modRevision)),
      onCompacted: () => undefined,
    };
    const first = await put(node, "k", "1");
    const options = { key: "k", rangeEnd: "", noPut: false, noDelete: false, prevKv: false };
    node.v3.node.watches.watch({ ...options, startRevision: first }, receiver);
    const second = await put(node, "k", "2");
    await waitUntil(() => seen.length === 2);
    expect(seen).toEqual([first, second]);
  });

  test("compacts in the background and signals when it has finished", async () => {
    const node = await startOneMember();
    for (let at = 0; at < 50; at += 1) await put(node, "k", `v${at}`);
    const before = [...node.v3.node.machine.backend.revisions(0)].length;
    await node.v3.node.propose(
      "compaction",
      create(CompactionRequestSchema, { revision: 40n, physical: true }),
    );
    await node.v3.database.waitCompacted(40);
    expect(node.v3.node.machine.kv.finishedCompactRevision).toBe(40);
    expect([...node.v3.node.machine.backend.revisions(0)].length).toBe(before - 38);
    await expect(node.v3.database.hashKv(39)).rejects.toBe(RPC_ERRORS.compacted);
    await expect(node.v3.database.hashKv(99)).rejects.toBe(RPC_ERRORS.futureRevision);
    // Revision 40 was hashed before the compaction removed anything, so the result names the previous compact revision.
    expect(await node.v3.database.hashKv(40)).toMatchObject({ compactRevision: -1 });
  });

  test("applies a compaction at once, without a hash, while the previous one is being hashed", async () => {
    const node = await startOneMember();
    for (let at = 0; at < 3; at += 1) await put(node, "k", `v${at}`);
    const hash = Promise.withResolvers<number>();
    const view = { hashKv: () => hash.promise, close() {} } as unknown as BackendView;
    const takeView = vi.spyOn(node.v3.node.machine.backend, "takeView").mockReturnValue(view);
    const compact = (revision: bigint): Promise<unknown> =>
      node.v3.node.propose("compaction", create(CompactionRequestSchema, { revision }));
    await compact(2n);
    // Requests are applied in the order of their proposals, so a compaction that had to wait would be overtaken.
    const second = compact(3n);
    await put(node, "k", "later");
    const { compactRevision } = node.v3.node.machine.kv;
    const hashCount = takeView.mock.calls.length;
    hash.resolve(7);
    await second;
    expect(compactRevision).toBe(3);
    expect(hashCount).toBe(1);
  });

  test("compacts automatically with a periodic retention", async () => {
    const node = await startOneMember(["--auto-compaction-retention=300ms"]);
    for (let at = 0; at < 5; at += 1) await put(node, "k", `v${at}`);
    const { kv } = node.v3.node.machine;
    await waitUntil(() => kv.compactRevision > 0);
    expect(kv.compactRevision).toBeLessThanOrEqual(kv.revision);
  });

  test("exports its database as a bbolt snapshot", async () => {
    const node = await startOneMember();
    await put(node, "k", "v");
    const { size, chunks } = await node.v3.database.snapshot();
    const pieces: Uint8Array[] = [];
    for await (const chunk of chunks) pieces.push(chunk);
    const bytes = Buffer.concat(pieces);
    expect(bytes.length).toBe(size);
    const read = (at: number, length: number): Uint8Array => bytes.subarray(at, at + length);
    const database = new BboltDatabase({ name: "in memory", size, read });
    expect([...database.items("key")]).toHaveLength(1);
    expect([...database.items("members")]).toHaveLength(1);
  });

  test("serves many hash and snapshot requests concurrently", async () => {
    const node = await startOneMember();
    // A smaller database would be read at once, without a thread.
    await put(node, "k", "v".repeat(300_000));
    await node.v3.database.hashKv(0);
    const { v3 } = node;
    // A client may read its copy arbitrarily slowly.
    const copies = await Promise.all(Array.from({ length: 10 }, () => v3.database.snapshot()));
    const hashes = await Promise.all(Array.from({ length: 10 }, () => v3.database.hashKv(0)));
    expect(new Set(hashes.map(({ hash }) => hash)).size).toBe(1);
    for (const { size, chunks } of copies) {
      let read = 0;
      for await (const chunk of chunks) read += chunk.length;
      expect(read).toBe(size);
    }
    const unanswered = Promise.allSettled([v3.database.hashKv(0)]);
    await node.stop();
    expect(await unanswered).toEqual([{ status: "rejected", reason: expect.any(RpcError) }]);
  });

  test("accepts writes during defragmentation", async () => {
    const node = await startOneMember();
    for (let at = 0; at < 200; at += 1) await put(node, "k", "v".repeat(1_000));
    await node.v3.node.propose(
      "compaction",
      create(CompactionRequestSchema, { revision: 200n, physical: true }),
    );
    await node.v3.database.waitCompacted(200);
    await node.v3.node.machine.backend.makeDurable();
    const dbSize = node.v3.node.machine.backend.size;
    const done = node.v3.database.defragment();
    await put(node, "meanwhile", "v");
    await done;
    expect(node.v3.node.machine.backend.size).toBeLessThan(dbSize);
    expect(range(node, "meanwhile").count).toBe(1n);
  });

  test("rejects an oversized request, and requests after it has stopped", async () => {
    const node = await startOneMember(["--max-request-bytes=1000"]);
    await expect(put(node, "k", "v".repeat(1_000))).rejects.toBe(RPC_ERRORS.requestTooLarge);
    await node.stop();
    await expect(put(node, "k", "v")).rejects.toBe(RPC_ERRORS.stopped);
    await expect(node.v3.node.linearize()).rejects.toBe(RPC_ERRORS.stopped);
  });

  test("rejects v2 membership changes while auth is enabled, because they carry no user", async () => {
    const node = await startOneMember();
    const { v3, v2 } = node;
    const root = { username: "root", authRevision: 0 };
    await v3.node.propose(
      "authUserAdd",
      create(AuthUserAddRequestSchema, { name: "root", password: "secret" }),
    );
    await v3.node.propose(
      "authUserGrantRole",
      create(AuthUserGrantRoleRequestSchema, { user: "root", role: "root" }),
    );
    await v3.node.propose("authEnable", create(AuthEnableRequestSchema));
    const rejection = "auth: user name is empty";
    await expect(v2.addMember(["http://127.0.0.1:1"], false)).rejects.toThrow(rejection);
    await expect(v2.updateMember(v2.memberId, ["http://127.0.0.1:1"])).rejects.toThrow(rejection);
    await expect(v2.removeMember(v2.memberId)).rejects.toThrow(rejection);
    await v3.node.propose("authDisable", create(AuthDisableRequestSchema), root);
    await v2.addMember(["http://127.0.0.1:1"], false);
    expect(v2.members).toHaveLength(2);
  });

  test("validates, enables and cancels a downgrade", async () => {
    const node = await startOneMember(["--experimental-downgrade-check-time=0"]);
    const { v3 } = node;
    await waitUntil(() => v3.node.clusterVersion === "3.5.0");
    const { VALIDATE: validate, ENABLE: enable, CANCEL: cancel } = DowngradeRequest_DowngradeAction;
    await expect(v3.downgrades.downgrade(validate, "x")).rejects.toBe(RPC_ERRORS.wrongDowngradeVersionFormat);
    await expect(v3.downgrades.downgrade(validate, "3.3.0")).rejects.toBe(
      RPC_ERRORS.invalidDowngradeTargetVersion,
    );
    await expect(v3.downgrades.downgrade(cancel, "")).rejects.toBe(RPC_ERRORS.noInflightDowngrade);
    await expect(v3.downgrades.downgrade(9, "")).rejects.toThrow("unknown method");
    expect(await v3.downgrades.downgrade(validate, "3.4.0")).toBe("3.5.0");
    expect(await v3.downgrades.downgrade(enable, "3.4")).toBe("3.5.0");
    expect((v3.node as Engine).replica.downgrade).toEqual({ isEnabled: true, targetVersion: "3.4.0" });
    await expect(v3.downgrades.downgrade(validate, "3.4.0")).rejects.toBe(RPC_ERRORS.downgradeInProcess);
    expect(await v3.downgrades.downgrade(cancel, "")).toBe("3.5.0");
    expect((v3.node as Engine).replica.downgrade.isEnabled).toBe(false);
  });
});

describe("three members", () => {
  test("reach the same state, whichever member receives a write", async () => {
    const { leader, followers } = await startThreeMembers();
    const nodes = [leader, ...followers];
    let revision = 0;
    for (let at = 0; at < 30; at += 1) revision = await put(nodes[at % 3] ?? leader, `k${at}`, `v${at}`);
    for (const node of nodes) {
      await node.v3.node.linearize();
      expect(node.v3.node.machine.kv.revision).toBe(revision);
    }
    const hashes = await Promise.all(nodes.map(({ v3 }) => v3.database.hashKv(revision)));
    expect(new Set(hashes.map(({ hash }) => hash)).size).toBe(1);
    const whole = await Promise.all(nodes.map(({ v3 }) => v3.database.hash()));
    expect(new Set(whole).size).toBe(1);
  });

  test("forward lease renewals to the leader, which does not confirm them once it is replaced", async () => {
    const { leader, followers, getPlace } = await startThreeMembers();
    const [follower] = followers;
    if (follower === undefined) throw new Error("no follower");
    await follower.v3.node.propose("leaseGrant", create(LeaseGrantRequestSchema, { ID: 7n, TTL: 60n }));
    await put(follower, "leased", "v", 7n);
    // A leader with a slow disk applies entries later than its followers.
    await leader.v3.node.linearize();
    for (const node of [leader, follower]) {
      expect(await node.v3.leases.leaseKeepAlive(7n)).toBe(60);
      expect(await node.v3.leases.leaseKeepAlive(8n)).toBe(0);
      const { ttl, ...lease } = await node.v3.leases.leaseTimeToLive(7n, true);
      expect(ttl).toBeGreaterThan(30);
      expect(lease).toEqual({ grantedTtl: 60, keys: [encodeLatin1("leased")] });
      expect(await node.v3.leases.leaseTimeToLive(8n, true)).toEqual({ ttl: -1, grantedTtl: 0, keys: [] });
    }
    const isReplaced = (): boolean => followers.some(({ v3 }) => v3.node.isLeader);
    lab.isolate(getPlace(leader), leader);
    // It still acts as the leader for a while. A failed renewal is as correct as one by the next leader.
    const isAnsweredInTime = leader.v3.leases.leaseKeepAlive(7n).then(isReplaced, () => true);
    await waitUntil(isReplaced);
    lab.rejoin();
    expect(await isAnsweredInTime).toBe(true);
  });

  test("transfer leadership to the requested member", async () => {
    const { leader, followers } = await startThreeMembers([LONG_ELECTION_TIMEOUT]);
    const [next, other] = followers;
    if (next === undefined || other === undefined) throw new Error("no followers");
    await expect(
      next.v3.leadership.transferLeadership(other.v3.node.memberId, AbortSignal.timeout(7_000)),
    ).rejects.toBe(RPC_ERRORS.notLeader);
    await expect(leader.v3.leadership.transferLeadership(1n, AbortSignal.timeout(7_000))).rejects.toBe(
      RPC_ERRORS.badLeaderTransferee,
    );
    await leader.v3.leadership.transferLeadership(next.v3.node.memberId, AbortSignal.timeout(7_000));
    expect(next.v3.node.isLeader).toBe(true);
    // Leases keep working under the new leader.
    await leader.v3.node.propose("leaseGrant", create(LeaseGrantRequestSchema, { ID: 7n, TTL: 60n }));
    expect(await leader.v3.leases.leaseKeepAlive(7n)).toBe(60);
  });

  test("a learner catches up, and can be promoted through a follower", async () => {
    const { leader, followers } = await startThreeMembers(["--strict-reconfig-check=false"]);
    const [follower] = followers;
    if (follower === undefined) throw new Error("no follower");
    for (let at = 0; at < 20; at += 1) await put(leader, `k${at}`, `v${at}`);
    const place = await lab.reserveSlot("d");
    const added = await follower.v3.cluster.addMember([place.peerUrl], true);
    // The leader drops a membership change until it has applied the previous one, which a follower may do earlier.
    await leader.v3.node.linearize();
    await expect(
      withRpcErrors(follower.v3.cluster.addMember([place.peerUrl, "http://x:1"], true)),
    ).rejects.toBe(RPC_ERRORS.peerUrlExists);
    await leader.v3.node.linearize();
    expect(leader.v2.members).toHaveLength(4);
    await expect(follower.v3.cluster.promoteMember(added.id)).rejects.toBe(RPC_ERRORS.learnerNotReady);
    await expect(follower.v3.cluster.promoteMember(1n)).rejects.toBe(RPC_ERRORS.memberNotFound);
    await expect(leader.v3.cluster.promoteMember(leader.v3.node.memberId)).rejects.toBe(
      RPC_ERRORS.memberNotLearner,
    );
    const learner = await lab.start(place, joinCluster(leader));
    await learner.ready;
    expect(learner.v3.node.isLearner).toBe(true);
    await waitUntil(() => learner.v3.node.machine.kv.revision === leader.v3.node.machine.kv.revision);
    await follower.v3.cluster.promoteMember(added.id);
    await waitUntil(() => !learner.v3.node.isLearner);
    await put(learner, "k", "v");
    await follower.v3.cluster.updateMember(added.id, [place.peerUrl]);
    await leader.v3.node.linearize();
    await expect(withRpcErrors(follower.v3.cluster.removeMember(1n))).rejects.toBe(RPC_ERRORS.memberNotFound);
  });

  test("a member that restarts far behind receives the keyspace in a snapshot", async () => {
    const flags = ["--snapshot-count=10", "--experimental-snapshot-catchup-entries=5"];
    const { leader, followers, getPlace } = await startThreeMembers(flags);
    const [follower] = followers;
    if (follower === undefined) throw new Error("no follower");
    await follower.stop();
    await leader.v3.node.propose("leaseGrant", create(LeaseGrantRequestSchema, { ID: 7n, TTL: 60n }));
    for (let at = 0; at < 60; at += 1) await put(leader, `k${at % 9}`, `v${at}`, 7n);
    const again = await lab.start(getPlace(follower), failIfBootstrapped, flags);
    await again.ready;
    await again.v3.node.linearize();
    expect(await again.v3.database.hashKv(0)).toEqual(await leader.v3.database.hashKv(0));
    expect(again.v3.node.machine.lessor.listKeys(7n)).toHaveLength(9);
    await put(again, "k", "v");
    await again.stop();
    const third = await lab.start(getPlace(follower), failIfBootstrapped, flags);
    await third.ready;
    await third.v3.node.linearize();
    await leader.v3.node.linearize();
    expect(await third.v3.database.hashKv(0)).toEqual(await leader.v3.database.hashKv(0));
  });

  test("a partitioned member catches up from a snapshot, swaps its database and keeps its watches", async () => {
    const flags = ["--snapshot-count=10", "--experimental-snapshot-catchup-entries=5"];
    const { leader, followers, getPlace } = await startThreeMembers(flags);
    const [follower] = followers;
    if (follower === undefined) throw new Error("no follower");
    const first = await put(leader, "k", "0");
    await waitUntil(() => follower.v3.node.machine.kv.revision === first);
    const seen: number[] = [];
    follower.v3.node.watches.watch(
      { key: "k", rangeEnd: "", startRevision: 0, noPut: false, noDelete: false, prevKv: false },
      {
        isReady: true,
        onEvents: (_, { events }) => void seen.push(...events.map(({ modRevision }) => modRevision)),
        onCompacted: () => undefined,
      },
    );
    const second = await put(leader, "k", "1");
    await waitUntil(() => seen.length === 1);
    const { machine } = follower.v3.node;
    lab.isolate(getPlace(follower), follower);
    for (let at = 0; at < 60; at += 1) await put(leader, "k", `v${at}`);
    lab.rejoin();
    await waitUntil(() => seen.length === 61);
    expect(seen).toEqual(Array.from({ length: 61 }, (_, at) => second + at));
    expect(follower.v3.node.machine).not.toBe(machine);
    await put(follower, "k", "last");
    await waitUntil(() => seen.length === 62);
    await leader.v3.node.linearize();
    expect(await follower.v3.database.hashKv(0)).toEqual(await leader.v3.database.hashKv(0));
    await follower.stop();
    const again = await lab.start(getPlace(follower), failIfBootstrapped, flags);
    await again.ready;
    await again.v3.node.linearize();
    expect(await again.v3.database.hashKv(0)).toEqual(await leader.v3.database.hashKv(0));
  });

  test("a member with diverged data refuses to start if the initial corruption check is enabled", async () => {
    const { leader, followers, getPlace } = await startThreeMembers();
    const [follower] = followers;
    if (follower === undefined) throw new Error("no follower");
    await put(leader, "k", "v");
    await waitUntil(() => follower.v3.node.machine.kv.revision === leader.v3.node.machine.kv.revision);
    const place = getPlace(follower);
    // Corrupt the follower with a write that bypasses Raft.
    follower.v3.node.machine.backend.putRevision(2, 9, false, new Uint8Array([10, 1, 120]));
    await follower.stop();
    await expect(
      lab.start(place, failIfBootstrapped, ["--experimental-initial-corrupt-check"]),
    ).rejects.toThrow("found data inconsistency with peers");
    const again = await lab.start(place, failIfBootstrapped);
    await again.ready;
  });
});

test("a member reports that it is defragmenting until the last request is done", async () => {
  const { database } = (await startOneMember()).v3;
  const [first, second] = [database.defragment(), database.defragment()];
  await first;
  expect(database.isDefragmenting).toBe(true);
  await second;
  expect(database.isDefragmenting).toBe(false);
});
