import { describe, expect, test } from "vitest";
import type { Member } from "#etcd-api/peers/member.ts";
import { encodeMemberContext, encodePromoteContext, renderAttributes } from "#etcd-api/peers/member-json.ts";
import { RaftCluster } from "#etcd-core/cluster/raft-cluster.ts";
import { CHANGE_REJECTIONS } from "#etcd-core/cluster/rejection.ts";
import { attributesKey, parseAttributesKey, parseHexId, VERSION_KEY } from "#etcd-core/cluster/store-keys.ts";
import { TreeStore } from "#etcd-core/state/v2store/tree-store.ts";
import { utf8Decode, utf8Encode } from "#lib/bytes/utf8.ts";
import { RefusedError } from "#lib/errors.ts";
import { type ConfChangeType, type ConfChangeV1, confChangeV1 } from "#raft/conf.ts";
import { request } from "../state/v2store/support/transcript.ts";

const NOW = 1_700_000_000_000_000_000n;

function member(id: bigint, ...peerUrls: readonly string[]): Member {
  return {
    id,
    peerUrls: peerUrls.length === 0 ? [`http://m${id}:2380`] : peerUrls,
    isLearner: false,
    name: "",
    clientUrls: [],
  };
}
const learner = (id: bigint): Member => ({ ...member(id), isLearner: true });

function buildChange(type: ConfChangeType, about: Member): ConfChangeV1 {
  return confChangeV1(type, about.id, encodeMemberContext(about));
}
const add = (about: Member): ConfChangeV1 =>
  buildChange(about.isLearner ? "addLearnerNode" : "addNode", about);
const remove = (id: bigint): ConfChangeV1 => confChangeV1("removeNode", id);
const promote = (id: bigint): ConfChangeV1 => confChangeV1("addNode", id, encodePromoteContext(id));

function buildCluster(...members: readonly Member[]): { cluster: RaftCluster; store: TreeStore } {
  const store = new TreeStore();
  const cluster = new RaftCluster(0xc1n, store);
  for (const each of members) cluster.apply(add(each), NOW);
  return { cluster, store };
}

/** Returns the paths and values below `/0`. */
function listStoredKeys(store: TreeStore): Record<string, string> {
  const saved = utf8Decode(store.save());
  const files = [
    ...saved.matchAll(
      /"Path":"(\/0[^"]*)","CreatedIndex":\d+,"ModifiedIndex":\d+,[^{}]*?"Value":("(?:[^"\\]|\\.)*"),"Children":null/g,
    ),
  ];
  return Object.fromEntries(files.map(([, key = "", value = ""]) => [key, JSON.parse(value) as string]));
}

describe("a member", () => {
  test("is stored with its peer URLs when added, and has its founding name until it publishes", () => {
    const { cluster, store } = buildCluster();
    const founding = { ...member(0xffff_ffff_ffff_fffen, "http://b:1", "http://a:1"), name: "n" };
    expect(cluster.apply(add(founding), NOW)).toEqual({ type: "added", member: founding });
    expect(cluster.apply(add(learner(2n)), NOW)).toEqual({ type: "added", member: learner(2n) });
    expect(cluster.members).toEqual([learner(2n), founding]);
    expect(listStoredKeys(store)).toEqual({
      "/0/members/fffffffffffffffe/raftAttributes": '{"peerURLs":["http://b:1","http://a:1"]}',
      "/0/members/2/raftAttributes": '{"peerURLs":["http://m2:2380"],"isLearner":true}',
    });
    expect(store.index).toBe(2);
  });

  test("publishes its name and client URLs", () => {
    const { cluster, store } = buildCluster(member(1n));
    const attributes = { name: "<n>", clientUrls: ["http://c:1"] };
    const put = request({ path: attributesKey(1n), val: renderAttributes(attributes) });
    const known = { ...member(1n), ...attributes };
    expect(cluster.applyRequest(put, NOW)).toEqual({ type: "attributes", member: known });
    expect(cluster.member(1n)).toEqual(known);
    expect(listStoredKeys(store)["/0/members/1/attributes"]).toBe(
      String.raw`{"name":"\u003cn\u003e","clientURLs":["http://c:1"]}`,
    );
    expect(store.index).toBe(2);
  });

  test("has its attributes ignored if it is removed or unknown, or if they are malformed", () => {
    const { cluster, store } = buildCluster(member(1n), member(2n));
    cluster.apply(remove(2n), NOW);
    const before = store.index;
    const publish = (id: bigint, val: string): unknown =>
      cluster.applyRequest(request({ path: attributesKey(id), val }), NOW);
    expect(publish(2n, "{}")).toEqual({ type: "ignored", why: "member 2 was removed" });
    expect(publish(3n, "{}")).toEqual({ type: "ignored", why: "member 3 is not known" });
    expect(publish(1n, "{")).toEqual({ type: "ignored", why: '"{" is not a valid set of member attributes' });
    expect(store.index).toBe(before);
  });

  test("can update its peer URLs, and a learner stays a learner", () => {
    const { cluster, store } = buildCluster(member(1n), learner(2n));
    const named = request({ path: attributesKey(1n), val: '{"name":"n"}' });
    cluster.applyRequest(named, NOW);
    const outcome = cluster.apply(buildChange("updateNode", member(1n, "http://x:1")), NOW);
    expect(outcome).toEqual({ type: "updated", member: { ...member(1n, "http://x:1"), name: "n" } });
    // etcd up to 3.5.30 proposes this form.
    expect(cluster.apply(buildChange("updateNode", member(2n)), NOW)).toMatchObject({
      member: { isLearner: true },
    });
    expect(listStoredKeys(store)).toMatchObject({
      "/0/members/1/raftAttributes": '{"peerURLs":["http://x:1"]}',
      "/0/members/2/raftAttributes": '{"peerURLs":["http://m2:2380"],"isLearner":true}',
    });
    expect(store.index).toBe(5);
  });

  test("keeps its other fields when it is promoted", () => {
    const { cluster, store } = buildCluster(member(1n), learner(2n));
    expect(cluster.apply(promote(2n), NOW)).toEqual({ type: "promoted", member: member(2n) });
    expect(listStoredKeys(store)["/0/members/2/raftAttributes"]).toBe('{"peerURLs":["http://m2:2380"]}');
    expect(store.index).toBe(3);
  });

  test("cannot be added again after its removal", () => {
    const { cluster, store } = buildCluster(member(1n), member(2n));
    expect(cluster.apply(remove(2n), NOW)).toEqual({ type: "removed", id: 2n, member: member(2n) });
    expect([cluster.members, cluster.isRemoved(2n), cluster.removedIds]).toEqual([[member(1n)], true, [2n]]);
    expect(listStoredKeys(store)).toEqual({
      "/0/members/1/raftAttributes": '{"peerURLs":["http://m1:2380"]}',
      "/0/removed_members/2": "",
    });
    expect(store.index).toBe(4);
    expect(cluster.apply(add(member(2n)), NOW)).toEqual({ type: "rejected", reason: "idRemoved" });
  });
});

describe("membership change validation", () => {
  const bad = (type: ConfChangeType, text: string): ConfChangeV1 => confChangeV1(type, 9n, utf8Encode(text));
  test.each<[string, ConfChangeV1, keyof typeof CHANGE_REJECTIONS]>([
    ["adding an existing member", add(member(1n, "http://new:1")), "idExists"],
    ["adding another member's peer URL", add(member(9n, "http://new:1", "http://m1:2380")), "peerUrlExists"],
    ["adding a second learner", add(learner(9n)), "tooManyLearners"],
    ["adding a removed member", add(member(3n)), "idRemoved"],
    ["removing a removed member", remove(3n), "idRemoved"],
    ["updating a removed member", buildChange("updateNode", member(3n)), "idRemoved"],
    ["removing an unknown member", remove(9n), "idNotFound"],
    ["updating an unknown member", buildChange("updateNode", member(9n)), "idNotFound"],
    [
      "updating to another member's peer URL",
      buildChange("updateNode", member(1n, "http://m2:2380")),
      "peerUrlExists",
    ],
    ["promoting an unknown member", promote(9n), "idNotFound"],
    ["promoting a voter", promote(1n), "notLearner"],
    ["an empty context", bad("addNode", ""), "malformed"],
    ["a context that is not valid JSON", bad("addLearnerNode", '{"id":9'), "malformed"],
    ["a context with a different member id", bad("addNode", '{"id":8,"peerURLs":[]}'), "malformed"],
    ["a member id beyond 64 bits", bad("addNode", '{"id":18446744073709551625,"peerURLs":[]}'), "malformed"],
  ])("rejects %s", (_, change, reason) => {
    const { cluster, store } = buildCluster(member(1n), learner(2n), member(3n));
    cluster.apply(remove(3n), NOW);
    const before = store.index;
    const members = cluster.members;
    expect(cluster.check(change, NOW)).toBe(reason);
    expect(cluster.apply(change, NOW)).toEqual({ type: "rejected", reason });
    expect(CHANGE_REJECTIONS[reason]).toMatch(/^membership: /);
    expect([store.index, cluster.members]).toEqual([before, members]);
  });

  test("accepts an update that keeps the member's own peer URLs", () => {
    const { cluster } = buildCluster(member(1n), member(2n));
    expect(cluster.check(buildChange("updateNode", member(1n)), NOW)).toBeUndefined();
  });
});

describe("the cluster version", () => {
  const set = (cluster: RaftCluster, val: string): unknown =>
    cluster.applyRequest(request({ path: VERSION_KEY, val }), NOW);

  test("is stored when set, and an invalid version is ignored", () => {
    const { cluster, store } = buildCluster();
    expect(cluster.version).toBeUndefined();
    expect(set(cluster, "3.4.0")).toEqual({ type: "version", from: undefined, to: "3.4.0" });
    expect(set(cluster, "3.5.0")).toEqual({ type: "version", from: "3.4.0", to: "3.5.0" });
    expect(set(cluster, "newest")).toEqual({ type: "ignored", why: '"newest" is not a valid version' });
    expect([cluster.version, listStoredKeys(store)["/0/version"], store.index]).toEqual([
      "3.5.0",
      "3.5.0",
      2,
    ]);
  });
});

test("the cluster handles only unconditional PUTs to its own keys, never requests for user keys", () => {
  const { cluster, store } = buildCluster(member(1n));
  const path = attributesKey(1n);
  for (const fields of [
    { path: "/1/foo" },
    { path: `/1${path}` },
    { path: `${path}/x` },
    { path: "/0/members/1" },
    { path: "/0/members/12345678901234567/attributes" },
    { path, method: "QGET" as const },
    { path, prevExist: true },
    { path, prevIndex: 1 },
    { path: VERSION_KEY, prevValue: "x" },
  ]) {
    expect(cluster.applyRequest(request({ val: "{}", ...fields }), NOW)).toBeUndefined();
  }
  expect(store.index).toBe(1);
  expect([parseAttributesKey("/0/members/FFFFFFFFFFFFFFFF/attributes"), parseHexId("g")]).toEqual([
    0xffff_ffff_ffff_ffffn,
    undefined,
  ]);
});

test("a new or joined cluster lists its initial members before the log adds them", () => {
  const store = new TreeStore();
  const initial = [member(2n), member(1n)];
  const cluster = new RaftCluster(0xc1n, store, initial);
  expect([cluster.id, cluster.members]).toEqual([0xc1n, [member(1n), member(2n)]]);
  expect(cluster.apply(add(member(1n)), NOW)).toMatchObject({ type: "added" });
  expect(cluster.apply(remove(2n), NOW)).toEqual({ type: "rejected", reason: "idNotFound" });
});

describe("recovery from a snapshot", () => {
  test("restores the members, the removed ids and the cluster version", () => {
    const { cluster, store } = buildCluster(member(1n), learner(2n), member(3n));
    cluster.applyRequest(
      request({ path: attributesKey(1n), val: '{"name":"n","clientURLs":["http://c:1"]}' }),
      NOW,
    );
    cluster.applyRequest(request({ path: VERSION_KEY, val: "3.5.0" }), NOW);
    cluster.apply(remove(3n), NOW);
    const again = new TreeStore();
    again.recover(store.save());
    const recovered = new RaftCluster(0xc1n, again, [member(7n)]);
    recovered.recover();
    expect(recovered.members).toEqual(cluster.members);
    expect(recovered.removedIds).toEqual([3n]);
    expect(recovered.version).toBe("3.5.0");
  });

  test("of an empty store leaves no members", () => {
    const cluster = new RaftCluster(1n, new TreeStore(), [member(7n)]);
    cluster.recover();
    expect([cluster.members, cluster.removedIds, cluster.version]).toEqual([[], [], undefined]);
  });

  test.each([
    ["/0/members/x/raftAttributes", "{}"],
    ["/0/members/1/other", "{}"],
    ["/0/members/1/raftAttributes", "["],
    ["/0/removed_members/zz", ""],
    ["/0/version", "new"],
  ])("rejects %s with the value %j, and names the remedy", (key, value) => {
    const { store } = buildCluster(member(5n));
    store.set(key, false, value, { expiration: undefined, refresh: false }, NOW);
    const recover = (): void => new RaftCluster(1n, store).recover();
    expect(recover).toThrow(RefusedError);
    expect(recover).toThrow(/cannot be read: \/0\/.*start from another one/);
  });
});

test("membership changes count the same reads and writes in the v2 statistics as in etcd", () => {
  const { cluster, store } = buildCluster(member(1n));
  cluster.applyRequest(request({ path: attributesKey(1n), val: '{"name":"n"}' }), NOW);
  cluster.applyRequest(request({ path: VERSION_KEY, val: "3.4.0" }), NOW);
  cluster.apply(add(member(2n)), NOW);
  cluster.apply(remove(2n), NOW);
  expect(JSON.parse(store.renderStats())).toMatchObject({
    getsSuccess: 2,
    getsFail: 3,
    setsSuccess: 2,
    createSuccess: 3,
    deleteSuccess: 1,
  });
});
