import { describe, expect, test } from "vitest";
import { encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { createAddedMember } from "#etcd-core/members/founding.ts";
import type { Event } from "#etcd-core/state/v2store/event.ts";
import { V2Error } from "#etcd-core/state/v2store/v2-error.ts";
import { must } from "#lib/assert.ts";
import type { RequestOutcome } from "#node/replica/effects.ts";
import { EntryType, MessageType, NO_BYTES, proposal, raftMessage } from "#raft/message.ts";
import { EMPTY, Group, NO_REQUEST, type Node, put } from "../member/group.ts";

function expectEvent(outcome: RequestOutcome): Event {
  if (outcome.type !== "applied" || outcome.result === undefined || outcome.result instanceof V2Error) {
    throw new Error(`no event: ${JSON.stringify(outcome)}`);
  }
  return outcome.result;
}

const valueAt = (node: Node, path: string): string | undefined => {
  const found = node.replica.store.get(path, false, false, 0n);
  return found instanceof V2Error ? undefined : found.node.value;
};

/** Returns the tree without its member-local statistics. */
function readTree({ replica }: Node): unknown {
  const saved = JSON.parse(new TextDecoder().decode(replica.store.save())) as Record<string, unknown>;
  delete saved["Stats"];
  return saved;
}

function expectEqualTrees(group: Group): void {
  const [first, ...others] = [...group.nodes.values()].filter(({ isUp }) => isUp);
  for (const other of others) {
    expect(other.replica.applied).toBe(first?.replica.applied);
    expect(readTree(other)).toEqual(readTree(must(first, () => "a node")));
  }
}

describe("a new cluster", () => {
  test("of one member publishes itself and its version", () => {
    const group = new Group({ size: 1 });
    const node = group.node(0);
    group.settle();
    node.replica.campaign();
    group.settle();
    expect(node.effects.map(({ type }) => type).filter((type) => type !== "write")).toEqual([
      "leader",
      "published",
      "fetchVersions",
      "clusterVersion",
    ]);
    expect(node.replica.cluster.members).toMatchObject([{ name: "m1", clientUrls: ["http://m1:2379"] }]);
    expect(node.replica.cluster.version).toBe("3.5.0");
    // The founding entry, the leader's empty one, attributes and version.
    expect(node.entries.map(({ index, term }) => [index, term])).toEqual([
      [1, 1],
      [2, 2],
      [3, 2],
      [4, 2],
    ]);
    expect(expectEvent(group.propose(node, put("/1/foo", "bar"))).etcdIndex).toBe(4);
  });

  test("of three lists all members on each member, and adds the others as peers", () => {
    const group = new Group();
    group.runUntilReady();
    for (const node of group.nodes.values()) {
      expect(node.replica.cluster.members.map(({ name }) => name).toSorted()).toEqual(["m1", "m2", "m3"]);
      const others = group.members.map(({ id }) => id).filter((id) => id !== node.id);
      expect(new Set(node.listEffects("addPeer").map(({ id }) => id))).toEqual(new Set(others));
      expect(node.listEffects("published")).toHaveLength(1);
    }
    expectEqualTrees(group);
  });

  test("takes the lowest member version once all versions are known", () => {
    const group = new Group();
    const absent = group.node(2);
    absent.isUp = false;
    group.settle();
    group.tick(60);
    const { leader } = group;
    expect(leader.replica.cluster.version).toBe("3.0.0");
    group.versions.set(group.followers[0]?.id ?? 0n, "3.4.23");
    absent.isUp = true;
    group.tick(60);
    expect(leader.replica.cluster.version).toBe("3.4.0");
    expect(leader.listEffects("clusterVersion").map(({ from, to }) => [from, to])).toEqual([
      [undefined, "3.0.0"],
      ["3.0.0", "3.4.0"],
    ]);
  });
});

describe("a request", () => {
  test("is answered only by the member that received it", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const [follower, other] = group.followers;
    if (follower === undefined || other === undefined) throw new Error("no followers");
    const before = other.outcomes.size;
    const event = expectEvent(group.propose(follower, put("/1/a", "1")));
    expect(event).toMatchObject({ action: "set", node: { key: "/1/a", value: "1" } });
    expect(expectEvent(group.propose(leader, { ...put("/1/a", "2"), prevValue: "1" })).action).toBe(
      "compareAndSwap",
    );
    expect(other.outcomes.size).toBe(before);
    group.tick();
    for (const node of group.nodes.values()) expect(valueAt(node, "/1/a")).toBe("2");
    expectEqualTrees(group);
  });

  test("that the v2 store rejects counts as applied, with the error as its result", () => {
    const group = new Group();
    const outcome = group.propose(group.runUntilReady(), {
      ...NO_REQUEST,
      method: "DELETE",
      path: "/1/none",
    });
    expect(outcome.type === "applied" && outcome.result).toMatchObject({
      name: "keyNotFound",
      cause: "/1/none",
    });
  });

  test("is not answered before it is durable on a quorum", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    for (const node of group.nodes.values()) node.isDiskFast = false;
    const ticket = leader.replica.requests.proposeV2(put("/1/a", "1"));
    group.settle();
    leader.finishWrites();
    group.settle();
    expect(leader.outcomes.has(ticket)).toBe(false);
    group.followers[0]?.finishWrites();
    group.settle();
    expect(leader.outcomes.get(ticket)).toMatchObject({ type: "applied" });
  });

  test("has the same effect on the proposer as on members that decode it from the log", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const odd = { ...put("/1/\ud800x", "half \udc00"), expiration: 2n ** 64n + 5n };
    expectEvent(group.propose(leader, odd));
    group.tick();
    expectEqualTrees(group);
    expect(valueAt(leader, "/1/\ufffdx")).toBe("half \ufffd");
  });

  test("waits while there is no leader, and succeeds after an election", () => {
    const group = new Group();
    const old = group.runUntilReady();
    const [follower] = group.followers;
    if (follower === undefined) throw new Error("no follower");
    old.isUp = false;
    group.loses = ({ type }) => type === MessageType.preVote;
    group.tick(25);
    expect(follower.replica.leader).toBe(0n);
    const ticket = follower.replica.requests.proposeV2(put("/1/a", "1"));
    group.settle();
    group.loses = () => false;
    group.tick(30);
    expect(follower.outcomes.get(ticket)).toMatchObject({ type: "applied" });
  });

  test("without a quorum times out with etcd's message after 5 s plus two election timeouts", () => {
    const group = new Group();
    group.runUntilReady();
    for (const follower of group.followers) follower.isUp = false;
    const { leader } = group;
    group.tick(30);
    const ticket = leader.replica.requests.proposeV2(put("/1/a", "1"));
    const hurried = leader.replica.requests.proposeV2(put("/1/a", "1"), 1_000);
    group.tick(9);
    expect(leader.outcomes.has(hurried)).toBe(false);
    group.tick();
    const timedOut = { type: "failed", reason: "timeout", message: "etcdserver: request timed out" };
    expect(leader.outcomes.get(hurried)).toEqual(timedOut);
    group.tick(59);
    expect(leader.outcomes.has(ticket)).toBe(false);
    group.tick();
    expect(leader.outcomes.get(ticket)).toEqual(timedOut);
  });

  test("that is too large for the log of an etcd 3.4 is rejected", () => {
    const group = new Group({ size: 1 });
    const node = group.node(0);
    const ticket = node.replica.requests.proposeV2(put("/1/a", "x".repeat(10 * 2 ** 20)));
    group.settle();
    expect(node.outcomes.get(ticket)).toEqual({
      type: "failed",
      reason: "tooLarge",
      message: "etcdserver: request is too large",
    });
    const fits = node.replica.requests.proposeV2(put("/1/a", "x".repeat(3 * 2 ** 20)));
    node.replica.campaign();
    group.settle();
    expect(node.outcomes.get(fits)).toMatchObject({ type: "applied" });
  });

  test("is rejected if too many requests are pending", () => {
    const group = new Group({ size: 1 });
    const { replica, outcomes } = group.node(0);
    for (let at = 0; at < 131_071; at += 1) replica.requests.readIndex();
    const rejected = replica.requests.proposeV2(put("/1/a", "1"));
    group.settle();
    expect(outcomes.get(rejected)).toEqual({
      type: "failed",
      reason: "tooManyRequests",
      message: "etcdserver: too many requests",
    });
  });
});

describe("a linearizable read", () => {
  test("is served by the leader and by a follower that have applied all committed entries", () => {
    const group = new Group();
    group.runUntilReady();
    const [follower] = group.followers;
    if (follower === undefined) throw new Error("no follower");
    const tickets = [
      follower.replica.requests.readIndex(),
      group.leader.replica.requests.readIndex(),
      follower.replica.requests.readIndex(),
    ];
    group.settle();
    expect(follower.outcomes.get(tickets[0] ?? 0)).toEqual({ type: "readable" });
    expect(group.leader.outcomes.get(tickets[1] ?? 0)).toEqual({ type: "readable" });
    expect(follower.outcomes.get(tickets[2] ?? 0)).toEqual({ type: "readable" });
  });

  test("waits on a member that is far behind in applying, while a write there is rejected", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const [follower] = group.followers;
    if (follower === undefined) throw new Error("no follower");
    follower.isDiskFast = false;
    for (let at = 0; at < 6_000; at += 1) leader.replica.requests.proposeV2(put("/1/a", String(at)));
    group.settle();
    group.tick();
    const write = follower.replica.requests.proposeV2(put("/1/b", "1"));
    const read = follower.replica.requests.readIndex();
    group.settle();
    expect(follower.outcomes.get(write)).toMatchObject({ reason: "tooManyRequests" });
    expect(follower.outcomes.has(read)).toBe(false);
    follower.finishWrites();
    follower.isDiskFast = true;
    group.settle();
    expect(follower.outcomes.get(read)).toEqual({ type: "readable" });
    expect(valueAt(follower, "/1/a")).toBe("5999");
  });

  test("is retried if its message was lost, and fails without a quorum", () => {
    const group = new Group();
    group.runUntilReady();
    const [follower] = group.followers;
    if (follower === undefined) throw new Error("no follower");
    group.loses = ({ type }) => type === MessageType.readIndex;
    const ticket = follower.replica.requests.readIndex();
    group.settle();
    expect(follower.outcomes.has(ticket)).toBe(false);
    group.loses = () => false;
    group.tick(6);
    expect(follower.outcomes.get(ticket)).toEqual({ type: "readable" });
    group.loses = () => true;
    const lost = group.leader.replica.requests.readIndex(500);
    group.tick(5);
    expect([...group.nodes.values()].map(({ outcomes }) => outcomes.get(lost)?.type)).toContain("failed");
  });

  test("fails with leaderChanged if it was sent to a failed leader, while queued reads succeed", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const [follower] = group.followers;
    if (follower === undefined) throw new Error("no follower");
    leader.isUp = false;
    const asked = follower.replica.requests.readIndex();
    group.settle();
    const waiting = follower.replica.requests.readIndex();
    group.tick(30);
    expect(follower.outcomes.get(asked)).toEqual({
      type: "failed",
      reason: "leaderChanged",
      message: "etcdserver: leader changed",
    });
    expect(follower.outcomes.get(waiting)).toEqual({ type: "readable" });
  });
});

describe("a v2 key with a TTL", () => {
  test("expires by the leader's clock, through a log entry", () => {
    const group = new Group();
    group.runUntilReady();
    const expiration = group.wall + 1_000_000_000n;
    expectEvent(group.propose(group.leader, { ...put("/1/a", "1"), expiration }));
    const before = group.leader.replica.applied;
    group.tick(9);
    expect(valueAt(group.leader, "/1/a")).toBe("1");
    group.tick(7);
    for (const node of group.nodes.values()) expect(valueAt(node, "/1/a")).toBeUndefined();
    // The leader proposes one entry every half second, and none when nothing is left to expire.
    const { applied } = group.leader.replica;
    expect(applied - before).toBeLessThanOrEqual(4);
    group.tick(10);
    expect(group.leader.replica.applied).toBe(applied);
    expectEqualTrees(group);
  });
});

const add = (
  name: string,
  isLearner = false,
): Parameters<Node["replica"]["requests"]["proposeConfChange"]>[0] => {
  const member = createAddedMember([`http://${name}:2380`], isLearner, 1);
  const type = isLearner ? "addLearnerNode" : "addNode";
  return { type, nodeId: member.id, context: encodeMemberContext(member) };
};

describe("the membership", () => {
  test("grows from one to three, and shrinks to one", () => {
    const group = new Group({ size: 1 });
    group.settle();
    group.node(0).replica.campaign();
    group.settle();
    for (const name of ["m2", "m3"]) {
      const change = add(name);
      const { leader } = group;
      const ticket = leader.replica.requests.proposeConfChange(change);
      group.settle();
      const known = leader.replica.cluster.members;
      group.start({ id: change.nodeId, name }, EMPTY, known);
      group.tick(5);
      expect(leader.outcomes.get(ticket)).toEqual({ type: "changed" });
      expect(leader.listEffects("addPeer").map(({ id }) => id)).toContain(change.nodeId);
    }
    group.runUntilReady();
    expectEqualTrees(group);
    const leaving = group.followers;
    for (const follower of leaving) {
      const ticket = group.leader.replica.requests.proposeConfChange({
        type: "removeNode",
        nodeId: follower.id,
        context: NO_BYTES,
      });
      group.tick();
      expect(group.leader.outcomes.get(ticket)).toEqual({ type: "changed" });
      expect(follower.listEffects("removed")).toHaveLength(1);
      follower.isUp = false;
    }
    expect(group.leader.replica.cluster.members).toHaveLength(1);
    expect(expectEvent(group.propose(group.leader, put("/1/a", "1"))).action).toBe("set");
  });

  test("a change that is rejected is answered with the reason, and does not block the next", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const taken = { ...add("m1") };
    const rejected = leader.replica.requests.proposeConfChange(taken);
    group.settle();
    expect(leader.outcomes.get(rejected)).toEqual({
      type: "failed",
      reason: "peerUrlExists",
      message: "membership: peerURL exists",
    });
    const none = leader.replica.requests.proposeConfChange({
      type: "removeNode",
      nodeId: 77n,
      context: NO_BYTES,
    });
    group.settle();
    expect(leader.outcomes.get(none)).toMatchObject({ reason: "idNotFound" });
    const fine = leader.replica.requests.proposeConfChange(add("m4"));
    group.settle();
    expect(leader.outcomes.get(fine)).toEqual({ type: "changed" });
    expect(leader.replica.status().config.voters).toHaveLength(4);
  });

  test("is never left without a voter", () => {
    const group = new Group({ size: 1 });
    group.settle();
    const node = group.node(0);
    node.replica.campaign();
    group.settle();
    const ticket = node.replica.requests.proposeConfChange({
      type: "removeNode",
      nodeId: node.id,
      context: NO_BYTES,
    });
    group.settle();
    expect(node.outcomes.get(ticket)).toMatchObject({ type: "failed", reason: "raft" });
    expect(node.listEffects("removed")).toEqual([]);
    expect(node.replica.cluster.members).toHaveLength(1);
    expect(expectEvent(group.propose(node, put("/1/a", "1"))).action).toBe("set");
  });

  test("a peer URL update reaches the other members' transports", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const [moved] = group.followers;
    if (moved === undefined) throw new Error("no follower");
    const member = {
      id: moved.id,
      peerUrls: ["http://new:2380"],
      isLearner: false,
      name: "",
      clientUrls: [],
    };
    leader.replica.requests.proposeConfChange({
      type: "updateNode",
      nodeId: moved.id,
      context: encodeMemberContext(member),
    });
    group.tick();
    expect(leader.listEffects("updatePeer")).toEqual([
      { type: "updatePeer", id: moved.id, peerUrls: ["http://new:2380"] },
    ]);
    expect(moved.listEffects("updatePeer")).toEqual([]);
    expect(leader.replica.cluster.member(moved.id)).toMatchObject({
      peerUrls: ["http://new:2380"],
      name: expect.any(String),
    });
    expectEqualTrees(group);
  });

  test("a removed member is ignored and gets no messages, and detects its removal on restart", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const [gone] = group.followers;
    if (gone === undefined) throw new Error("no follower");
    leader.replica.requests.proposeConfChange({ type: "removeNode", nodeId: gone.id, context: NO_BYTES });
    group.settle();
    expect(leader.listEffects("removePeer")).toEqual([{ type: "removePeer", id: gone.id }]);
    const { term } = leader.replica;
    leader.replica.step(raftMessage(MessageType.appResp, gone.id, leader.id, term + 5, { index: 1 }));
    expect(leader.runTurn().filter(({ to }) => to === gone.id)).toEqual([]);
    expect(leader.replica.term).toBe(term);
    // After a restart, the member detects its removal by itself.
    gone.restart();
    gone.effects.length = 0;
    group.settle();
    expect(gone.listEffects("removed")).toHaveLength(1);
  });
});

describe("leadership", () => {
  test("is transferred on request", () => {
    const group = new Group();
    const old = group.runUntilReady();
    const [next] = group.followers;
    if (next === undefined) throw new Error("no follower");
    old.replica.transferLeadership(next.id);
    group.settle();
    expect(group.leader).toBe(next);
    expect(old.listEffects("leader").at(-1)).toMatchObject({ leader: next.id, isSelf: false });
    expect(next.listEffects("leader").at(-1)).toMatchObject({ leader: next.id, isSelf: true });
  });

  test("outlasts a short stall of the disk, but a member whose disk hangs falls silent until it goes on", () => {
    const group = new Group();
    const old = group.runUntilReady();
    old.isDiskFast = false;
    old.replica.requests.proposeV2(put("/1/a", "1"));
    group.tick(40);
    expect(group.leader).toBe(old);
    group.tick(20);
    const senders = new Set<bigint>();
    group.loses = ({ from }) => !senders.add(from);
    group.tick(40);
    expect(group.leader).not.toBe(old);
    expect(senders).not.toContain(old.id);
    old.isDiskFast = true;
    old.finishWrites();
    group.tick(5);
    expectEqualTrees(group);
  });

  test("requests that arrive during a transfer are not lost", () => {
    const group = new Group();
    const old = group.runUntilReady();
    const [next] = group.followers;
    if (next === undefined) throw new Error("no follower");
    group.loses = ({ type }) => type === MessageType.timeoutNow;
    old.replica.transferLeadership(next.id);
    const ticket = old.replica.requests.proposeV2(put("/1/a", "1"));
    group.settle();
    expect(old.replica.status().transferee).toBe(next.id);
    expect(old.outcomes.has(ticket)).toBe(false);
    // The transfer fails after an election timeout.
    group.tick(12);
    expect(old.outcomes.get(ticket)).toMatchObject({ type: "applied" });
  });

  test("a request lost with the old leader times out, and only the new leader names that cause", () => {
    const group = new Group();
    const old = group.runUntilReady();
    group.tick(70);
    const { followers } = group;
    group.loses = ({ type }) => type === MessageType.prop;
    const tickets = followers.map(({ replica }) => replica.requests.proposeV2(put("/1/a", "1")));
    group.settle();
    old.isUp = false;
    group.loses = () => false;
    group.tick(71);
    const timeout = (why: string): RequestOutcome => ({
      type: "failed",
      reason: "timeout",
      message: `etcdserver: request timed out${why}`,
    });
    expect(followers.map(({ outcomes }, at) => outcomes.get(tickets[at] ?? 0))).toEqual(
      followers.map((one) =>
        timeout(one === group.leader ? ", possibly due to previous leader failure" : ""),
      ),
    );
  });
});

describe("a member with an old version", () => {
  test("reports versionTooLow when the cluster version rises above its own", () => {
    const group = new Group({ size: 1, options: { version: "3.4.23" } });
    group.settle();
    const node = group.node(0);
    node.replica.campaign();
    group.settle();
    expect(node.replica.cluster.version).toBe("3.4.0");
    group.propose(node, put("/0/version", "3.5.0"));
    expect(node.listEffects("versionTooLow")).toEqual([{ type: "versionTooLow", clusterVersion: "3.5.0" }]);
  });
});

describe("input from peers", () => {
  test("a joint configuration change proposed by a follower is dropped", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const before = leader.entries.length;
    const joint = proposal(NO_BYTES, EntryType.confChangeV2);
    leader.replica.step(
      raftMessage(MessageType.prop, group.followers[0]?.id ?? 0n, leader.id, 0, { entries: [joint] }),
    );
    group.settle();
    expect(leader.entries).toHaveLength(before);
  });

  test("an invalid snapshot is dropped before it is stored", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const [follower] = group.followers;
    if (follower === undefined) throw new Error("no follower");
    const confState = leader.replica.status().config;
    for (const data of ["", "{}", "not json", '{"Root":{"Path":"/","Children":{"0":7}}}']) {
      const snapshot = { index: 500, term: leader.replica.term, confState, data: Buffer.from(data) };
      follower.replica.step(
        raftMessage(MessageType.snap, leader.id, follower.id, leader.replica.term, { snapshot }),
      );
    }
    group.settle();
    expect(follower.snapshot).toBeUndefined();
    expect(expectEvent(group.propose(follower, put("/1/a", "1"))).action).toBe("set");
  });

  test("an undecodable entry is skipped by all members", () => {
    const group = new Group();
    const leader = group.runUntilReady();
    const entries = [proposal(Buffer.from([0xff, 0xff, 0xff])), proposal(Buffer.from("\b\x01\x12\x05WHAT!"))];
    leader.replica.step(
      raftMessage(MessageType.prop, group.followers[0]?.id ?? 0n, leader.id, 0, { entries }),
    );
    const before = leader.replica.applied;
    group.tick();
    expect(leader.replica.applied).toBe(before + 2);
    expectEqualTrees(group);
  });
});

describe("publishing a member's attributes", () => {
  test("is retried until it is applied, and repeated at every start", () => {
    const group = new Group();
    group.loses = ({ type }) => type === MessageType.prop;
    group.settle();
    group.tick(60);
    const [follower] = group.followers;
    if (follower === undefined) throw new Error("no follower");
    expect(follower.listEffects("published")).toEqual([]);
    group.loses = () => false;
    group.tick(75);
    expect(follower.listEffects("published")).toHaveLength(1);
    follower.restart({ attributes: { name: "renamed", clientUrls: ["http://elsewhere:2379"] } });
    group.tick(30);
    expect(follower.listEffects("published")).toHaveLength(2);
    expect(group.leader.replica.cluster.member(follower.id)).toMatchObject({
      name: "renamed",
      clientUrls: ["http://elsewhere:2379"],
    });
  });

  test("is retried if it times out while a large snapshot is being written", () => {
    const group = new Group({ size: 1, options: { snapshotCount: 5500, snapshotCatchUpEntries: 0 } });
    group.settle();
    const leader = group.node(0);
    const name = "m2";
    leader.replica.campaign();
    // This backlog is so large that a member rejects requests until it has caught up.
    for (let count = 0; count < 6000; count++) leader.replica.requests.proposeV2(put("/1/a", "1"));
    group.settle();
    const change = add(name);
    leader.replica.requests.proposeConfChange(change);
    group.settle();
    const joining = group.start({ id: change.nodeId, name }, EMPTY, leader.replica.cluster.members);
    group.loses = ({ type }) => type === MessageType.prop || type === MessageType.snap;
    group.tick(20);
    joining.isDiskFast = false;
    group.loses = ({ type }) => type === MessageType.prop;
    group.tick(80);
    expect(joining.writing.some(({ snapshot }) => snapshot !== undefined)).toBe(true);
    group.loses = () => false;
    joining.isDiskFast = true;
    joining.finishWrites();
    group.tick(80);
    expect(joining.listEffects("published")).toHaveLength(1);
  });

  test("completes when a new member finds its attributes in a received snapshot", () => {
    const group = new Group({ size: 1, options: { snapshotCount: 10, snapshotCatchUpEntries: 0 } });
    group.settle();
    const leader = group.node(0);
    leader.replica.campaign();
    group.settle();
    const change = add("m2", true);
    leader.replica.requests.proposeConfChange(change);
    group.settle();
    const joining = group.start({ id: change.nodeId, name: "m2" }, EMPTY, leader.replica.cluster.members);
    // The new member learns who leads, and publishes its attributes, before it receives any entries.
    group.loses = ({ type, to }) =>
      to === joining.id && (type === MessageType.app || type === MessageType.snap);
    group.tick(5);
    expect(leader.replica.cluster.member(joining.id)).toMatchObject({ name: "m2" });
    for (let count = 0; count < 20; count++) group.propose(leader, put("/1/a", "1"));
    group.loses = () => false;
    group.tick(20);
    expect(joining.snapshot).toBeDefined();
    expect(joining.listEffects("published")).toHaveLength(1);
  });
});

test("reporting a disk write out of order fails an assertion", () => {
  const group = new Group({ size: 1 });
  const node = group.node(0);
  node.isDiskFast = false;
  group.settle();
  node.replica.campaign();
  group.settle();
  const order = must(node.writing[0], () => "a write");
  expect(() => node.replica.onWritten({ ...order })).toThrow(/out of order/);
});
