/** Snapshots of a whole replica: when they are taken, how the log is compacted, and how members catch up. */
import { expect, onTestFinished, test, vi } from "vitest";
import { encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { createAddedMember } from "#etcd-core/members/founding.ts";
import { ReplicaLog } from "#node/replica/replica-log.ts";
import { MessageType } from "#raft/message.ts";
import { EMPTY, Group, type Node, put } from "#test/unit/node/member/group.ts";

const SMALL = { snapshotCount: 10, snapshotCatchUpEntries: 5 };

function write(group: Group, count: number, from = 0): void {
  for (let at = from; at < from + count; at += 1) group.propose(group.leader, put(`/1/k${at % 7}`, `v${at}`));
}

const firstIndex = (node: Node): number | undefined => node.listEffects("release").at(-1)?.index;
const contents = ({ replica }: Node): string => {
  const { Root } = JSON.parse(new TextDecoder().decode(replica.store.save())) as { Root: unknown };
  return JSON.stringify(Root);
};

function expectEqual(group: Group): void {
  const up = [...group.nodes.values()].filter(({ isUp }) => isUp);
  expect(new Set(up.map(({ replica }) => replica.applied)).size).toBe(1);
  expect(new Set(up.map(contents)).size).toBe(1);
}

test("a snapshot is saved once more than snapshotCount entries were applied since the last one", () => {
  const group = new Group({ size: 1, options: SMALL });
  const node = group.node(0);
  group.settle();
  node.replica.campaign();
  group.settle();
  // Four entries are there from the start.
  write(group, 6);
  expect(node.replica.applied).toBe(10);
  expect(node.listEffects("saveSnapshot")).toEqual([]);
  write(group, 1);
  expect(node.listEffects("saveSnapshot").map(({ snapshot }) => snapshot.index)).toEqual([11]);
  expect(node.snapshot).toMatchObject({ index: 11, term: 2, confState: { voters: [node.id] } });
  expect(firstIndex(node)).toBe(11);
  write(group, 10);
  expect(node.listEffects("saveSnapshot")).toHaveLength(1);
  write(group, 1);
  expect(node.listEffects("saveSnapshot").map(({ snapshot }) => snapshot.index)).toEqual([11, 22]);
});

test("large entries trigger an early snapshot, but only once they outweigh the last snapshot", () => {
  const group = new Group({ size: 1 });
  const node = group.runUntilReady();
  const mebibyte = "v".repeat(2 ** 20);
  const writeAndCountSnapshots = (count: number, getKey: (at: number) => string): number => {
    for (let at = 0; at < count; at += 1) group.propose(node, put(getKey(at), mebibyte));
    return node.listEffects("saveSnapshot").length;
  };
  expect(writeAndCountSnapshots(31, (at) => `/1/a${at}`)).toBe(0);
  expect(writeAndCountSnapshots(1, () => "/1/a31")).toBe(1);
  // That snapshot has 64 MiB, because it holds each value in the tree and in the history of events.
  expect(writeAndCountSnapshots(40, () => "/1/a0")).toBe(1);
});

test("the hard state that commits a snapshot's index is written before the snapshot", () => {
  const group = new Group({ size: 1, options: SMALL });
  const node = group.node(0);
  group.settle();
  node.replica.campaign();
  group.settle();
  write(group, 20);
  let commit = 0;
  const kept: { readonly index: number; readonly commit: number }[] = [];
  for (const effect of node.effects) {
    if (effect.type === "write") commit = effect.write.hardState?.commit ?? commit;
    if (effect.type === "saveSnapshot") kept.push({ index: effect.snapshot.index, commit });
  }
  expect(kept).toEqual([
    { index: 11, commit: 11 },
    { index: 22, commit: 22 },
  ]);
});

test("a restart recovers from the snapshot and the entries after it", () => {
  const group = new Group({ size: 1, options: SMALL });
  const node = group.node(0);
  group.settle();
  node.replica.campaign();
  group.settle();
  write(group, 15);
  const before = contents(node);
  const { applied } = node.replica;
  node.restart();
  group.settle();
  expect(node.replica.applied).toBe(applied);
  expect(contents(node)).toBe(before);
  expect(node.replica.cluster.version).toBe("3.5.0");
});

test("a member slightly behind catches up from the log, one far behind from a fresh snapshot", () => {
  const group = new Group({ options: SMALL });
  group.runUntilReady();
  write(group, 12);
  const [slow] = group.followers;
  if (slow === undefined) throw new Error("no follower");
  slow.isUp = false;
  write(group, 4);
  slow.isUp = true;
  group.tick(5);
  expectEqual(group);
  expect(slow.listEffects("resetPeers")).toEqual([]);

  slow.isUp = false;
  write(group, 40);
  const kept = group.leader.listEffects("saveSnapshot").at(-1)?.snapshot.index ?? 0;
  write(group, 3);
  slow.isUp = true;
  group.tick(5);
  expectEqual(group);
  const [reset] = slow.listEffects("resetPeers");
  expect(reset?.members.map(({ name }) => name).toSorted()).toEqual(["m1", "m2", "m3"]);
  // The member gets a fresh snapshot, because the saved one predates the last writes.
  expect(reset?.index).toBeGreaterThan(kept);
  expect(slow.snapshot?.index).toBe(reset?.index);
  // The received snapshot survives a restart.
  slow.restart();
  group.tick(5);
  expectEqual(group);
});

test("a member that joins after log compaction receives a snapshot", () => {
  const group = new Group({ options: SMALL });
  const leader = group.runUntilReady();
  write(group, 20);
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
  expect(joined.listEffects("resetPeers")).toHaveLength(1);
  expect(joined.listEffects("published")).toHaveLength(1);
  expectEqual(group);
});

test("a member without peers keeps no applied entries after its first snapshot, and a new member still joins", () => {
  const append = vi.spyOn(ReplicaLog.prototype, "append");
  onTestFinished(() => append.mockRestore());
  const group = new Group({ size: 1, options: SMALL });
  const leader = group.runUntilReady();
  const log = append.mock.contexts[0] as ReplicaLog;
  expect(log.firstIndex()).toBe(1);
  write(group, 10);
  expect(leader.snapshot?.index).toBeLessThan(leader.replica.applied);
  expect(log.firstIndex()).toBe(leader.replica.applied + 1);

  const { id, peerUrls } = createAddedMember(["http://m2:2380"], false, 1);
  const context = encodeMemberContext({ id, peerUrls, isLearner: false, name: "", clientUrls: [] });
  leader.replica.requests.proposeConfChange({ type: "addNode", nodeId: id, context });
  group.settle();
  group.start({ id, name: "m2" }, EMPTY, leader.replica.cluster.members);
  group.tick(20);
  write(group, 1);
  group.tick(5);
  expectEqual(group);
  expect(log.firstIndex()).toBeLessThan(leader.replica.applied);
});

test("a snapshot that is lost in transit is released, and a new one is sent", () => {
  const group = new Group({ options: SMALL });
  const leader = group.runUntilReady();
  const [slow] = group.followers;
  if (slow === undefined) throw new Error("no follower");
  slow.isUp = false;
  write(group, 40);
  slow.isUp = true;
  let lost = 0;
  group.loses = ({ type }) => type === MessageType.snap && (lost += 1) <= 2;
  const before = leader.effects.length;
  group.tick(10);
  expectEqual(group);
  const steps = leader.effects.slice(before).flatMap((effect) => {
    if (effect.type === "gatherSnapshot" && effect.isForPeers) return ["made"];
    if (effect.type === "sendSnapshot") return ["sent"];
    return effect.type === "dropSnapshot" ? ["let go"] : [];
  });
  const failed = ["made", "sent", "let go"];
  expect(steps).toEqual([...failed, ...failed, "made", "sent"]);
});

test("the log is not compacted while a snapshot is in flight", () => {
  const inFlight = { activeSince: () => 0, snapshotsInFlight: 1 };
  const group = new Group({ options: { ...SMALL, connections: inFlight } });
  group.runUntilReady();
  const [slow] = group.followers;
  if (slow === undefined) throw new Error("no follower");
  slow.isUp = false;
  write(group, 40);
  slow.isUp = true;
  group.tick(5);
  expectEqual(group);
  expect(slow.listEffects("resetPeers")).toEqual([]);
  // The log is compacted as soon as the snapshot has arrived.
  slow.isUp = false;
  inFlight.snapshotsInFlight = 0;
  write(group, 1);
  group.tick(1);
  slow.isUp = true;
  write(group, 12);
  slow.isUp = false;
  write(group, 20);
  slow.isUp = true;
  group.tick(5);
  expectEqual(group);
  expect(slow.listEffects("resetPeers")).toHaveLength(1);
});
