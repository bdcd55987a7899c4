/** Requests of a megabyte each, more of them than one batch may hold. */
import { expect, test } from "vitest";
import { MessageType } from "#raft/message.ts";
import { Group, put } from "#test/unit/node/member/group.ts";

test("a request is forwarded to the leader in bounded batches if many are waiting", () => {
  const group = new Group();
  group.runUntilReady();
  const [follower] = group.followers;
  if (follower === undefined) throw new Error("no follower");
  const megabyte = "x".repeat(2 ** 20);
  const tickets = Array.from({ length: 40 }, () =>
    follower.replica.requests.proposeV2(put("/1/a", megabyte)),
  );
  const forwarded = follower.runTurn().filter(({ type }) => type === MessageType.prop);
  expect(forwarded).toHaveLength(16);
  for (const m of forwarded) group.leader.replica.step(m);
  group.tick(5);
  for (const ticket of tickets) expect(follower.outcomes.get(ticket)).toMatchObject({ type: "applied" });
});

test("a request is replicated in bounded batches to a member that is far behind", () => {
  const group = new Group();
  const leader = group.runUntilReady();
  const [slow] = group.followers;
  if (slow === undefined) throw new Error("no follower");
  slow.isUp = false;
  const megabyte = "x".repeat(2 ** 20);
  for (let at = 0; at < 40; at += 1) group.propose(leader, put("/1/a", megabyte));
  slow.isUp = true;
  let underWay = 0;
  let most = 0;
  group.loses = ({ type, to, from, entries }) => {
    if (type === MessageType.app && to === slow.id) underWay += entries.length;
    if (type === MessageType.appResp && from === slow.id) underWay = 0;
    most = Math.max(most, underWay);
    return false;
  };
  group.tick(5);
  expect(slow.replica.applied).toBe(leader.replica.applied);
  expect(most).toBeLessThanOrEqual(20);
});
