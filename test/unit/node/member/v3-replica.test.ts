/**
 * v3 requests through complete replicas: every member applies them once and identically, and the member that received
 * them responds.
 */
import { create } from "@bufbuild/protobuf";
import { expect, test } from "vitest";
import { encodeMemberContext, encodePromoteContext } from "#etcd-api/peers/member-json.ts";
import {
  DeleteRangeRequestSchema,
  PutRequestSchema,
  RangeRequestSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS } from "#etcd-api/proto/rpc-error.ts";
import type { V3Kind, V3RequestInits, V3Requests } from "#etcd-api/proto/v3-requests.ts";
import { readMembers } from "#etcd-core/cluster/member-buckets.ts";
import { createAddedMember } from "#etcd-core/members/founding.ts";
import type { Backend } from "#etcd-core/storage/backend.ts";
import { readConsistentIndex } from "#etcd-core/storage/consistent-index.ts";
import { must } from "#lib/assert.ts";
import { encodeLatin1 } from "#lib/bytes/latin1.ts";
import type { RequestOutcome } from "#node/replica/effects.ts";
import { copyBackend, openV3 } from "#test/support/v3-state.ts";
import { EMPTY, Group, type Node, put as v2Put } from "./group.ts";

const put = (key: string, value: string, lease = 0n): V3Requests["put"] =>
  create(PutRequestSchema, { key: encodeLatin1(key), value: encodeLatin1(value), lease });

function propose<K extends V3Kind>(
  group: Group,
  node: Node,
  kind: K,
  request: V3RequestInits[K],
): RequestOutcome | undefined {
  const ticket = node.replica.requests.proposeV3(kind, request);
  group.settle();
  return node.outcomes.get(ticket);
}

function getValue({ replica }: Node, key: string): string | undefined {
  const { kvs } = replica.v3.kv.range(create(RangeRequestSchema, { key: encodeLatin1(key) }));
  const [kv] = kvs;
  if (kv === undefined) return undefined;
  return Buffer.from(kv).toString("latin1");
}

function expectEqual(group: Group): void {
  const up = [...group.nodes.values()].filter(({ isUp }) => isUp);
  const states = up.map(({ replica: { v3 } }) =>
    JSON.stringify([
      v3.kv.revision,
      v3.kv.compactRevision,
      [...v3.backend.revisions(0)].map(({ main, sub, value }) => [
        main,
        sub,
        Buffer.from(value).toString("hex"),
      ]),
      (["alarm", "auth", "authUsers", "lease", "members", "members_removed", "cluster", "meta"] as const).map(
        (bucket) =>
          v3.backend.entries(bucket).map(([key, value]) => [key, Buffer.from(value).toString("hex")]),
      ),
    ]),
  );
  expect(new Set(states).size).toBe(1);
}

test("a put is answered by the member that received it, and applied by all", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  const [follower] = group.followers;
  if (follower === undefined) throw new Error("no follower");
  for (const [at, node] of [leader, follower].entries()) {
    const outcome = propose(group, node, "put", put(`k${at}`, "v"));
    expect(outcome).toMatchObject({ type: "responded", response: { header: { revision: BigInt(at + 2) } } });
  }
  group.tick();
  for (const node of group.nodes.values()) expect(getValue(node, "k1")).toContain("v");
  expectEqual(group);
});

test("an error from the state machine is returned as the request's outcome", () => {
  const group = new Group();
  const outcome = propose(group, group.runUntilReady(), "put", put("k", "v", 7n));
  expect(outcome).toEqual({ type: "rejected", error: RPC_ERRORS.leaseNotFound });
});

test("an oversized request is rejected before it reaches the log", () => {
  const group = new Group({ options: { requestBytesMax: 100 } });
  const leader = group.runUntilReady();
  const { committed } = leader.replica;
  const outcome = propose(group, leader, "put", put("k", "v".repeat(100)));
  expect(outcome).toEqual({ type: "rejected", error: RPC_ERRORS.requestTooLarge });
  expect(leader.replica.committed).toBe(committed);
});

test("the consistent index advances with every applied entry, including v2 entries", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  propose(group, leader, "put", put("k", "v"));
  group.propose(leader, v2Put("/1/k", "v"));
  group.tick();
  for (const { replica } of group.nodes.values()) {
    replica.v3.backend.commit();
    expect(readConsistentIndex(replica.v3.backend)).toEqual({ index: replica.applied, term: replica.term });
  }
});

test("after a crash, replaying the log restores missing writes and applies none twice", () => {
  const group = new Group({ size: 1, options: { snapshotCount: 5 } });
  const node = group.node(0);
  group.settle();
  node.replica.campaign();
  group.settle();
  for (let at = 0; at < 22; at += 1) propose(group, node, "put", put("k", `v${at}`));
  // The database was made durable with the last snapshot, some puts ago.
  expect(node.database.consistentIndex).toBeLessThan(node.replica.applied);
  const { revision } = node.replica.v3.kv;
  node.restart();
  group.settle();
  expect(node.replica.v3.kv.revision).toBe(revision);
  expect(getValue(node, "k")).toContain("v21");
});

test("replaying the log skips entries that the database already contains", () => {
  const group = new Group({ size: 1, options: { snapshotCount: 5 } });
  const node = group.node(0);
  group.settle();
  node.replica.campaign();
  group.settle();
  for (let at = 0; at < 12; at += 1) propose(group, node, "put", put("k", `v${at}`));
  const { revision } = node.replica.v3.kv;
  node.restart({ v3: openV3(node.replica.v3.backend) });
  group.settle();
  expect(node.replica.v3.kv.revision).toBe(revision);
});

test("a member that lags gets leases and keys with the snapshot", () => {
  const group = new Group({ options: { snapshotCount: 10, snapshotCatchUpEntries: 5 } });
  const leader = group.runUntilReady();
  const [slow] = group.followers;
  if (slow === undefined) throw new Error("no follower");
  slow.isUp = false;
  propose(group, leader, "leaseGrant", { ID: 7n, TTL: 60n });
  for (let at = 0; at < 40; at += 1) propose(group, leader, "put", put(`k${at}`, "v", 7n));
  slow.isUp = true;
  group.tick(5);
  expect(slow.listEffects("resetPeers")).toHaveLength(1);
  expectEqual(group);
  expect(slow.replica.v3.lessor.listKeys(7n)).toHaveLength(40);
  // The snapshot survives a restart, and later entries are applied on top of it.
  slow.restart();
  propose(group, leader, "deleteRange", create(DeleteRangeRequestSchema, { key: encodeLatin1("k7") }));
  group.tick(5);
  expectEqual(group);
});

test("snapshots for peers have their database's index, and are dropped when no longer needed", () => {
  const group = new Group({ options: { snapshotCount: 10, snapshotCatchUpEntries: 5 } });
  const leader = group.runUntilReady();
  const [slow] = group.followers;
  if (slow === undefined) throw new Error("no follower");
  slow.isUp = false;
  for (let at = 0; at < 40; at += 1) propose(group, leader, "put", put(`k${at}`, "v"));
  slow.isUp = true;
  group.tick(40);
  const made = leader.listEffects("gatherSnapshot").filter(({ isForPeers }) => isForPeers);
  expect(made.length).toBeGreaterThan(0);
  expect(leader.listEffects("sendSnapshot").map(({ message }) => message.snapshot?.index)).toContain(
    made[0]?.index,
  );
  const dropped = leader.listEffects("dropSnapshot").map(({ index }) => index);
  expect(dropped).toEqual(made.map(({ index }) => index));
});

test("a lease expires by the leader's clock, and its keys are deleted on all members", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  propose(group, leader, "leaseGrant", { ID: 7n, TTL: 3n });
  propose(group, leader, "put", put("k", "v", 7n));
  group.tick(25);
  expect(getValue(leader, "k")).toContain("v");
  group.tick(15);
  for (const node of group.nodes.values()) {
    expect(node.replica.v3.lessor.exists(7n)).toBe(false);
    expect(getValue(node, "k")).toBeUndefined();
  }
  expectEqual(group);
});

test("a new leader restarts each lease's TTL, and the old leader stops being the primary lessor", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  propose(group, leader, "leaseGrant", { ID: 7n, TTL: 3n });
  group.tick(20);
  const [next] = group.followers;
  if (next === undefined) throw new Error("no follower");
  leader.replica.transferLeadership(next.id);
  group.tick(2);
  expect(next.replica.leader).toBe(next.id);
  expect(leader.replica.v3.lessor.isPrimary).toBe(false);
  group.tick(20);
  expect(next.replica.v3.lessor.exists(7n)).toBe(true);
  group.tick(30);
  for (const node of group.nodes.values()) expect(node.replica.v3.lessor.exists(7n)).toBe(false);
});

test("a member that exceeds its quota raises the NOSPACE alarm before it returns the error", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  // These puts exceed the quota that `openV3` sets.
  const outcomes = Array.from({ length: 12 }, (_, at) =>
    propose(group, leader, "put", put(`k${at}`, "v".repeat(99_000))),
  );
  const refused = outcomes.findIndex((outcome) => outcome?.type === "rejected");
  expect(refused).toBeGreaterThan(5);
  expect(outcomes[refused]).toEqual({ type: "rejected", error: RPC_ERRORS.noSpace });
  for (const { replica } of group.nodes.values())
    expect(replica.v3.alarms.get(0)).toMatchObject([{ memberID: leader.id, alarm: 1 }]);
  // The put that exceeded the quota was applied. The alarm blocks all later ones.
  expect(getValue(leader, `k${refused}`)).toBeDefined();
  expect(getValue(leader, `k${refused + 1}`)).toBeUndefined();
  group.tick();
  expectEqual(group);
});

test("a compaction is reported with the previous compact revision", () => {
  const group = new Group({ size: 1 });
  const leader = group.runUntilReady();
  for (let at = 0; at < 9; at += 1) propose(group, leader, "put", put("k", `v${at}`));
  propose(group, leader, "compaction", { revision: 3n, physical: false });
  propose(group, leader, "compaction", { revision: 5n, physical: false });
  expect(propose(group, leader, "compaction", { revision: 5n, physical: false })).toMatchObject({
    type: "rejected",
  });
  expect(leader.listEffects("compact").map(({ revision, before }) => [before, revision])).toEqual([
    [-1, 3],
    [3, 5],
  ]);
  while (leader.replica.v3.kv.compactSlice());
  expect(leader.replica.v3.kv.finishedCompactRevision).toBe(5);
});

test("the membership buckets are stored in etcd's format", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  const { id, peerUrls } = createAddedMember(["http://m4:2380"], true, 1);
  const member = { id, peerUrls, isLearner: true, name: "", clientUrls: [] };
  leader.replica.requests.proposeConfChange({
    type: "addLearnerNode",
    nodeId: id,
    context: encodeMemberContext(member),
  });
  group.settle();
  const { backend } = leader.replica.v3;
  const text = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString("utf8");
  expect(text(backend.get("members", id.toString(16)))).toBe(
    `{"id":${id},"peerURLs":["http://m4:2380"],"isLearner":true}`,
  );
  expect(backend.entries("members")).toHaveLength(4);
  expect(text(backend.get("cluster", "clusterVersion"))).toBe("3.5.0");
  const voters = group.members.map((each) => each.id).toSorted((a, b) => (a < b ? -1 : 1));
  expect(text(backend.get("meta", "confState"))).toBe(
    `{"voters":[${voters.join(",")}],"learners":[${id}],"auto_leave":false}`,
  );
  leader.replica.requests.proposeConfChange({ type: "removeNode", nodeId: id, context: new Uint8Array() });
  group.settle();
  expect(backend.get("members", id.toString(16))).toBeUndefined();
  expect(text(backend.get("members_removed", id.toString(16)))).toBe("removed");
  group.tick();
  expectEqual(group);
});

const storedMembers = ({ replica }: Node): Set<unknown> => new Set(readMembers(replica.v3.backend));

test("the members bucket follows attribute changes, URL updates and promotions", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  const member = createAddedMember(["http://m4:2380"], true, 1);
  const { id } = member;
  for (const [type, context] of [
    ["addLearnerNode", encodeMemberContext(member)],
    ["updateNode", encodeMemberContext({ ...member, peerUrls: ["http://moved:2380"] })],
    ["addNode", encodePromoteContext(id)],
  ] as const) {
    leader.replica.requests.proposeConfChange({ type, nodeId: id, context });
    group.settle();
    expect(storedMembers(leader)).toEqual(new Set(leader.replica.cluster.members));
  }
  propose(group, leader, "clusterMemberAttrSet", {
    memberID: id,
    memberAttributes: { name: "m4", clientUrls: ["http://m4:2379"] },
  });
  expect(Buffer.from(leader.replica.v3.backend.get("members", id.toString(16)) ?? []).toString()).toBe(
    `{"id":${id},"peerURLs":["http://moved:2380"],"name":"m4","clientURLs":["http://m4:2379"]}`,
  );
});

test.each(["its log", "its snapshot", "the leader's snapshot"])(
  "a member repairs a stale members bucket from %s",
  (source) => {
    const group = new Group({
      options: source === "its log" ? {} : { snapshotCount: 10, snapshotCatchUpEntries: 2 },
    });
    const leader = group.runUntilReady();
    const node = must(group.followers[0], () => "no follower");
    const { members } = leader.replica.cluster;
    const makeStale = (backend: Backend): void => {
      for (const member of [...members, createAddedMember(["http://gone:2380"], false, 1)])
        backend.put(
          "members",
          member.id.toString(16),
          encodeMemberContext({ ...member, isLearner: true, name: "", clientUrls: [] }),
        );
    };
    makeStale(leader.replica.v3.backend);
    node.isUp = source !== "the leader's snapshot";
    for (let at = 0; at < 30; at += 1) propose(group, leader, "put", put(`k${at}`, "v"));
    if (node.isUp) {
      if (source === "its log") node.database = copyBackend(node.replica.v3.backend);
      makeStale(node.database);
      node.restart();
    }
    node.isUp = true;
    group.tick(20);
    expect(storedMembers(node)).toEqual(new Set(members));
  },
);

test("3.5's v3 cluster requests update member attributes, downgrade info and the cluster version", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  const named = { memberID: leader.id, memberAttributes: { name: "other", clientUrls: ["http://o:1"] } };
  expect(propose(group, leader, "clusterMemberAttrSet", named)).toMatchObject({ type: "responded" });
  propose(group, leader, "downgradeInfoSet", { enabled: true, ver: "3.4.0" });
  group.tick();
  for (const node of group.nodes.values()) {
    expect(node.replica.cluster.member(leader.id)).toMatchObject({
      name: "other",
      clientUrls: ["http://o:1"],
    });
    expect(node.replica.downgrade).toEqual({ isEnabled: true, targetVersion: "3.4.0" });
    expect(Buffer.from(node.replica.v3.backend.get("cluster", "downgrade") ?? []).toString()).toBe(
      '{"target-version":"3.4.0","enabled":true}',
    );
  }
  propose(group, leader, "clusterVersionSet", { ver: "3.6.0" });
  expect(leader.listEffects("versionTooLow").map(({ clusterVersion }) => clusterVersion)).toEqual(["3.6.0"]);
});

test("a member that joins gets the whole state", () => {
  const group = new Group({ options: { snapshotCount: 10, snapshotCatchUpEntries: 5 } });
  const leader = group.runUntilReady();
  for (let at = 0; at < 20; at += 1) propose(group, leader, "put", put(`k${at}`, "v"));
  const { id, peerUrls } = createAddedMember(["http://m4:2380"], false, 1);
  const member = { id, peerUrls, isLearner: false, name: "", clientUrls: [] };
  leader.replica.requests.proposeConfChange({
    type: "addNode",
    nodeId: id,
    context: encodeMemberContext(member),
  });
  group.settle();
  const joined = group.start({ id, name: "m4" }, EMPTY, leader.replica.cluster.members);
  group.tick(20);
  expect(joined.replica.v3.kv.revision).toBe(leader.replica.v3.kv.revision);
  expectEqual(group);
});

test("without a leader, an unsent v3 request fails with Go's deadline error, others with etcd's", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  for (const follower of group.followers) follower.isUp = false;
  const sent = leader.replica.requests.proposeV3("put", put("a", "1"));
  group.tick(30);
  expect(leader.replica.leader).toBe(0n);
  const waits = leader.replica.requests.proposeV3("put", put("a", "1"));
  const v2 = leader.replica.requests.proposeV2(v2Put("/1/a", "1"));
  group.tick(75);
  const messages = [sent, waits, v2].map((ticket) => {
    const outcome = leader.outcomes.get(ticket);
    return outcome?.type === "failed" ? outcome.message : outcome?.type;
  });
  expect(messages).toEqual([
    "etcdserver: request timed out",
    "context deadline exceeded",
    "etcdserver: request timed out",
  ]);
});

test.each([
  ["3.5.16", 0],
  ["3.6.14", 2],
])("the snapshot count follows the cluster version %s", (version, snapshots) => {
  const group = new Group({ size: 1, options: { version, snapshotCount: 100, snapshotCountSince36: 10 } });
  const node = group.node(0);
  group.settle();
  node.replica.campaign();
  group.settle();
  const before = node.listEffects("saveSnapshot").length;
  for (let at = 0; at < 22; at += 1) propose(group, node, "put", put("k", `v${at}`));
  expect(node.listEffects("saveSnapshot").length - before).toBe(snapshots);
});
