/** A cluster with v2 clients gets a member that has no v2 API. */
import { expect, test } from "vitest";
import { encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { getVersionRange } from "#etcd-core/cluster/presented-version.ts";
import { createAddedMember } from "#etcd-core/members/founding.ts";
import { SILENT } from "#test/unit/raft/support/silent-logger.ts";
import { EMPTY, Group, put } from "../member/group.ts";

/** More than the time between the leader's version checks. */
const CHECK_TICKS = 45;

function found(size: number) {
  const peerVersions = new Map<bigint, string>();
  const connections = { activeSince: () => 0, snapshotsInFlight: 0, peerVersions };
  const warnings: string[] = [];
  const logger = { ...SILENT, warn: (text: () => string) => void warnings.push(text()) };
  const group = new Group({ size, options: { ...getVersionRange(undefined), connections, logger } });
  const upgrade = (id: bigint): void => {
    for (const versions of [peerVersions, group.versions]) versions.set(id, "3.6.14");
  };
  return { group, leader: group.runUntilReady(), upgrade, warnings };
}

test("v2 keys keep the cluster at 3.5, and each member logs a warning", () => {
  const { group, leader, upgrade, warnings } = found(2);
  group.propose(leader, put("/1/key", "value"));
  for (const { id } of group.followers) upgrade(id);
  group.tick(CHECK_TICKS);
  expect(leader.replica.cluster.version).toBe("3.5.0");
  expect(warnings.filter((text) => text.includes("v2 keys"))).toHaveLength(2);
});

test("a forwarded v2 write does not block the log of a mostly upgraded cluster", () => {
  const { group, leader, upgrade } = found(5);
  const [older, ...newer] = group.followers;
  for (const { id } of newer) upgrade(id);
  older?.replica.requests.proposeV2(put("/1/key", "value"));
  group.settle();
  const ticket = leader.replica.requests.proposeV3("authStatus", {});
  group.settle();
  expect(leader.outcomes.get(ticket)?.type).toBe("responded");
});

test("a cluster of one writes no v2 entry that only its unknown second member could commit", () => {
  const { group, leader, upgrade } = found(1);
  group.propose(leader, { ...put("/1/key", "value"), expiration: group.wall * 2n });
  const member = createAddedMember(["http://m2:2380"], false, 1);
  const context = encodeMemberContext(member);
  leader.replica.requests.proposeConfChange({ type: "addNode", nodeId: member.id, context });
  group.settle();
  group.tick(CHECK_TICKS);
  upgrade(member.id);
  const node = group.start({ ...member, name: "m2" }, EMPTY, leader.replica.cluster.members, {
    version: "3.6.14",
  });
  group.tick(3 * CHECK_TICKS);
  expect(node.listEffects("published")).toHaveLength(1);
});
