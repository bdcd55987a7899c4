/** Entries whose effect depends on the cluster version, and must not depend on one member's flags. */
import { expect, test } from "vitest";
import { encodeMemberContext } from "#etcd-api/peers/member-json.ts";
import { createAddedMember } from "#etcd-core/members/founding.ts";
import { copyBackend } from "#test/support/v3-state.ts";
import { Group } from "../member/group.ts";

test.for([
  ["3.5.16", false],
  ["3.6.14", true],
] as const)("without the persist flag, version %s persists a lease checkpoint: %s", ([version, isStored]) => {
  const group = new Group({ size: 1, options: { version } });
  const { requests, v3 } = group.runUntilReady().replica;
  requests.proposeV3("leaseGrant", { ID: 1n, TTL: 900n });
  group.settle();
  const before = String(v3.backend.entries("lease"));
  requests.proposeV3("leaseCheckpoint", { checkpoints: [{ ID: 1n, remainingTTL: 600n }] });
  group.settle();
  expect(String(v3.backend.entries("lease")) !== before).toBe(isStored);
});

function addThreeLearners(version: string): Group {
  const group = new Group({ size: 1, options: { version, learnersMax: 2 } });
  const { requests } = group.runUntilReady().replica;
  for (const host of ["a", "b", "c"]) {
    const member = createAddedMember([`http://${host}:2380`], true, 1);
    requests.proposeConfChange({
      type: "addLearnerNode",
      nodeId: member.id,
      context: encodeMemberContext(member),
    });
    group.settle();
  }
  return group;
}

test("a cluster at 3.5 accepts only one learner, because its older members allow no more", () => {
  expect(addThreeLearners("3.5.16").leader.replica.cluster.members).toHaveLength(2);
});

test.for([1, 3])(
  "a restart with --max-learners=%i does not change the outcome of earlier additions",
  (learnersMax) => {
    const group = addThreeLearners("3.6.14");
    const { leader } = group;
    const { members } = leader.replica.cluster;
    expect(members).toHaveLength(3);
    leader.database = copyBackend(leader.replica.v3.backend);
    leader.restart({ learnersMax });
    group.settle();
    expect(leader.replica.cluster.members).toEqual(members);
  },
);
