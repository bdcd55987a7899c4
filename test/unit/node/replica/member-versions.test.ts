/** Replicas that follow the versions of their neighbours. A pinned replica stands in for an etcd. */
import { expect, test } from "vitest";
import { encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { decodePayload } from "#etcd-api/proto/payload.ts";
import { choosePresentedVersion, getVersionRange } from "#etcd-core/cluster/presented-version.ts";
import type { ReplicatedState } from "#etcd-core/cluster/replicated-state.ts";
import { decideVersion } from "#etcd-core/cluster/version.ts";
import { createAddedMember } from "#etcd-core/members/founding.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";
import { MemberVersions } from "#node/replica/member-versions.ts";
import type { ReplicaSettings } from "#node/replica/replica-options.ts";
import { EntryType } from "#raft/message.ts";
import { EMPTY, Group, NO_REQUEST, type Node } from "../member/group.ts";

/** More than the time between the leader's version checks. */
const CHECK_TICKS = 45;

/** A leader that follows the versions of its neighbours, and its only neighbour. */
class Pair {
  readonly #peerVersions = new Map<bigint, string>();
  readonly group = new Group({
    size: 1,
    options: { ...getVersionRange(undefined), connections: connections(this.#peerVersions) },
  });
  readonly leader = this.group.runUntilReady();
  readonly #member = { ...createAddedMember(["http://m2:2380"], true, 1), name: "m2" };

  join(version: string): Node {
    const context = encodeMemberContext(this.#member);
    this.leader.replica.requests.proposeConfChange({
      type: "addLearnerNode",
      nodeId: this.#member.id,
      context,
    });
    this.group.settle();
    const options = { version, connections: connections(new Map([[this.leader.id, "3.5.16"]])) };
    const node = this.group.start(this.#member, EMPTY, this.leader.replica.cluster.members, options);
    this.setNeighbourVersion(version);
    return node;
  }

  setNeighbourVersion(version: string): void {
    for (const versions of [this.#peerVersions, this.group.versions]) versions.set(this.#member.id, version);
    this.group.tick(CHECK_TICKS);
  }

  downgradeTo(ver: string): void {
    this.leader.replica.requests.proposeV3("downgradeInfoSet", { enabled: ver !== "", ver });
    this.group.tick(CHECK_TICKS);
  }

  /** The cluster version, the stored storage version, and the version that the member reports to a leader. */
  get versions(): readonly (string | undefined)[] {
    const { cluster, v3, versions } = this.leader.replica;
    const stored = v3.backend.get("meta", "storageVersion");
    return [cluster.version, stored && decodeLatin1(stored), versions.forLeader];
  }
}

const connections = (peerVersions: ReadonlyMap<bigint, string>) => ({
  activeSince: () => 0,
  snapshotsInFlight: 0,
  peerVersions,
});

function listRequests({ entries }: Node): readonly string[] {
  return entries
    .filter(({ type }) => type === EntryType.normal)
    .map(({ data }) => decodePayload(data))
    .flatMap((payload) => (payload.type === "empty" ? [] : payload.type === "v2" ? "v2" : payload.name));
}

test.for([
  [undefined, undefined, "3.5.16"],
  [undefined, "3.4.0", "3.5.16"],
  [undefined, "nonsense", "3.5.16"],
  [undefined, "3.6.0-rc.1", "3.6.14"],
  [undefined, "3.10.0", "3.7.1"],
  ["3.5", "3.7.0", "3.5.16"],
  ["3.7", "3.5.0", "3.7.1"],
] as const)("pinned to %s and next to %s, a node presents %s", ([pinned, followed, expected]) => {
  expect(choosePresentedVersion(getVersionRange(pinned), [followed])).toBe(expected);
});

test.for([
  [1, 3, true],
  [2, 4, true],
  [2, 3, false],
] as const)(
  "if %i of %i voters have run, a commit needs an unknown voter: %s",
  ([known, voters, expected]) => {
    const members = Array.from({ length: voters }, (_, at) => ({
      ...createAddedMember([`http://m${at}:2380`], false, 1),
      name: at < known ? `m${at}` : "",
    }));
    const settings = { connections: connections(new Map()) } as unknown as ReplicaSettings;
    const state = { cluster: { members } } as unknown as ReplicatedState;
    expect(new MemberVersions(settings, state).needsUnknownVoter).toBe(expected);
  },
);

test("a new member that still presents 3.5 does not lower the version", () => {
  expect(decideVersion("3.6.0", ["3.6.14", "3.5.16"])).toBeUndefined();
});

test("a member alone stays at 3.5, and follows its peer's upgrade and a downgrade", () => {
  const pair = new Pair();
  expect(pair.versions).toEqual(["3.5.0", undefined, "3.5.16"]);
  pair.join("3.6.14");
  expect(pair.versions).toEqual(["3.6.0", "3.6.0", "3.6.14"]);
  pair.downgradeTo("3.5.0");
  expect(pair.versions).toEqual(["3.5.0", undefined, "3.5.16"]);
  expect(pair.leader.snapshot?.index).toBe(pair.leader.replica.applied);
  pair.downgradeTo("");
  expect(pair.versions).toEqual(["3.6.0", "3.6.0", "3.6.14"]);
});

test("members publish themselves once more when the cluster reaches 3.6", () => {
  const pair = new Pair();
  pair.join("3.6.14");
  pair.group.tick(CHECK_TICKS);
  expect(listRequests(pair.leader).slice(-3)).toEqual([
    "cluster_version_set",
    "cluster_member_attr_set",
    "cluster_member_attr_set",
  ]);
});

test("only a founder publishes itself with a v2 entry", () => {
  const pair = new Pair();
  pair.join("3.5.16");
  pair.leader.restart();
  pair.group.tick(CHECK_TICKS);
  expect(listRequests(pair.leader)).toEqual([
    "v2",
    "cluster_version_set",
    "cluster_member_attr_set",
    "cluster_member_attr_set",
  ]);
});

test.for([
  ["3.5.16", true, false],
  ["3.6.14", false, false],
  ["3.6.14", true, true],
  ["3.7.1", false, true],
  ["3.7.1+quorate", true, false],
] as const)(
  "etcd %s joins; a v2 client was served: %s; it needs a snapshot: %s",
  ([version, hadClient, needsSnapshot]) => {
    const pair = new Pair();
    if (hadClient) pair.group.propose(pair.leader, { ...NO_REQUEST, method: "QGET" });
    const node = pair.join(version);
    expect(node.listEffects("published")).toHaveLength(1);
    expect(pair.leader.listEffects("sendSnapshot").length > 0).toBe(needsSnapshot);
    expect(listRequests(node).includes("v2")).toBe(!needsSnapshot);
  },
);
