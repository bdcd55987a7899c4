import { describe, expect, test } from "vitest";
import { MessageType, NONE } from "#raft/message.ts";
import { FIVE, Group, Member, THREE } from "./support/members.ts";

const { app, heartbeat, preVote, preVoteResp, vote, voteResp, timeoutNow } = MessageType;

describe("paper, 5.2: leader election", () => {
  test("a member starts as a follower and stays one while it receives heartbeats", () => {
    const member = new Member(1n);
    expect(member.node.raft.role).toBe("follower");
    for (let round = 0; round < 5; round += 1) {
      member.tick(9);
      member.receive(heartbeat, 2n, 1);
    }
    expect(member.node.raft).toMatchObject({ role: "follower", leader: 2n, term: 1 });
  });

  test("on election timeout, a follower increments its term, votes for itself and requests votes", () => {
    const member = new Member(1n, { terms: [1, 3], hardState: { term: 3, vote: 2n, commit: 0 } });
    member.tick(9);
    expect(member.work()).toEqual([]);
    member.tick(1);
    expect(member.work()).toMatchObject([
      { type: vote, to: 2n, term: 4, index: 2, logTerm: 3 },
      { type: vote, to: 3n, term: 4, index: 2, logTerm: 3 },
    ]);
    expect(member.node.raft).toMatchObject({ role: "candidate", term: 4, vote: 1n });
  });

  test("a candidate becomes leader with a majority of votes, including its own", () => {
    const member = new Member(1n, { voters: FIVE });
    member.node.campaign();
    member.work();
    member.receive(voteResp, 2n, 1);
    expect(member.node.raft.role).toBe("candidate");
    member.receive(voteResp, 3n, 1);
    expect(member.node.raft).toMatchObject({ role: "leader", leader: 1n, term: 1 });
  });

  test("a candidate's own vote counts only once it is durable (thesis 3.8)", () => {
    const member = new Member(1n);
    member.node.campaign();
    const ready = member.node.ready();
    expect(ready).toMatchObject({ mustSync: true, hardState: { term: 1, vote: 1n } });
    member.receive(voteResp, 2n, 1);
    expect(member.node.raft.role).toBe("candidate");
    member.node.advance();
    expect(member.node.raft.role).toBe("leader");
  });

  test("a duplicate vote counts once", () => {
    const member = new Member(1n, { voters: FIVE });
    member.node.campaign();
    member.work();
    member.receive(voteResp, 2n, 1);
    member.receive(voteResp, 2n, 1);
    expect(member.node.raft.role).toBe("candidate");
  });

  test("a candidate that a majority rejects becomes a follower in the same term", () => {
    const member = new Member(1n);
    member.node.campaign();
    member.work();
    member.receive(voteResp, 2n, 1, { reject: true });
    expect(member.node.raft.role).toBe("candidate");
    member.receive(voteResp, 3n, 1, { reject: true });
    expect(member.node.raft).toMatchObject({ role: "follower", term: 1, vote: 1n });
  });

  test("a split vote ends in an election for the next term", () => {
    const member = new Member(1n);
    member.tick(10);
    member.work();
    member.receive(voteResp, 2n, 1, { reject: true });
    member.tick(10);
    expect(member.node.raft).toMatchObject({ role: "candidate", term: 2 });
  });

  test.each([app, heartbeat] as const)(
    "a candidate becomes a follower on a message of type %i from its term's leader",
    (type) => {
      const member = new Member(1n);
      member.node.campaign();
      member.receive(type, 3n, 1);
      expect(member.node.raft).toMatchObject({ role: "follower", leader: 3n, term: 1 });
    },
  );

  test("a member votes for the first candidate of a term only, and repeats that vote if asked", () => {
    const member = new Member(1n);
    const answers = [2n, 3n, 2n].map((from) => {
      member.receive(vote, from, 1);
      return member.work();
    });
    expect(answers).toMatchObject([
      [{ type: voteResp, to: 2n, term: 1, reject: false }],
      [{ type: voteResp, to: 3n, term: 1, reject: true }],
      [{ type: voteResp, to: 2n, term: 1, reject: false }],
    ]);
    member.receive(vote, 3n, 2);
    expect(member.work()).toMatchObject([{ to: 3n, term: 2, reject: false }]);
  });

  test("a member does not vote again after a restart (figure 2: votedFor is persistent)", () => {
    const member = new Member(1n, { hardState: { term: 2, vote: 2n, commit: 0 } });
    member.receive(vote, 3n, 2);
    expect(member.work()).toMatchObject([{ type: voteResp, to: 3n, reject: true }]);
  });

  test("a vote is sent only once it is durable", () => {
    const member = new Member(1n);
    member.receive(vote, 2n, 1);
    const ready = member.node.ready();
    expect(ready.messages).toEqual([]);
    expect(ready).toMatchObject({ mustSync: true, hardState: { term: 1, vote: 2n } });
    expect(ready.messagesAfterSync).toMatchObject([{ type: voteResp, to: 2n }]);
  });

  test("the election timeout is redrawn at random between one and two times the configured value", () => {
    const drawn: number[] = [];
    const timeouts = [0, 9, 4].map((chance) => {
      const random = (limit: number): number => {
        drawn.push(limit);
        return chance;
      };
      const member = new Member(1n, {}, { random });
      let ticks = 0;
      for (; member.node.raft.role === "follower"; ticks += 1) member.node.tick();
      return ticks;
    });
    expect(timeouts).toEqual([10, 19, 14]);
    expect(new Set(drawn)).toEqual(new Set([10]));
    expect(drawn.length).toBeGreaterThanOrEqual(6);
  });

  test("a group elects one leader, and a new one when the first is isolated", () => {
    const group = new Group(THREE);
    group.get(2n).tick(10);
    group.settle();
    expect(THREE.map((id) => group.get(id).node.raft.leader)).toEqual([2n, 2n, 2n]);
    group.isolate(2n);
    group.get(3n).tick(10);
    group.settle();
    expect(group.get(3n).node.raft).toMatchObject({ role: "leader", term: 2 });
  });
});

describe("paper, 5.4.1: a member votes only for a candidate whose log is at least as up to date", () => {
  test.each([
    { ours: [1], theirs: [1, 1], granted: true, because: "is identical" },
    { ours: [1], theirs: [2, 1], granted: true, because: "ends in a later term" },
    { ours: [1, 1], theirs: [2, 1], granted: true, because: "is shorter but ends in a later term" },
    { ours: [1], theirs: [1, 2], granted: true, because: "is longer" },
    { ours: [1, 1], theirs: [1, 1], granted: false, because: "is shorter" },
    { ours: [1, 2], theirs: [1, 2], granted: false, because: "ends in an earlier term" },
    { ours: [2], theirs: [1, 3], granted: false, because: "is longer but ends in an earlier term" },
  ])(
    "granted is $granted if the candidate's log $because",
    ({ ours, theirs: [logTerm = 0, index = 0], granted }) => {
      const member = new Member(1n, { terms: ours, hardState: { term: 3, vote: NONE, commit: 0 } });
      member.receive(vote, 2n, 4, { logTerm, index });
      expect(member.work()).toMatchObject([{ type: voteResp, to: 2n, term: 4, reject: !granted }]);
    },
  );

  test("a learner votes, because it may not know of its promotion yet", () => {
    const member = new Member(3n, { voters: [1n, 2n], learners: [3n] });
    member.receive(vote, 1n, 1);
    expect(member.work()).toMatchObject([{ type: voteResp, to: 1n, reject: false }]);
  });
});

describe("thesis, 9.6: pre-vote", () => {
  test("a pre-vote changes neither term nor vote on either member", () => {
    const candidate = new Member(1n, {}, { preVote: true });
    candidate.node.campaign();
    expect(candidate.work()).toMatchObject([
      { type: preVote, to: 2n, term: 1 },
      { type: preVote, to: 3n, term: 1 },
    ]);
    expect(candidate.node.raft).toMatchObject({ role: "preCandidate", term: 0, vote: NONE });
    const voter = new Member(2n, {}, { preVote: true });
    voter.receive(preVote, 1n, 1);
    expect(voter.work()).toMatchObject([{ type: preVoteResp, to: 1n, term: 1, reject: false }]);
    expect(voter.node.raft).toMatchObject({ role: "follower", term: 0, vote: NONE });
  });

  test("a pre-candidate starts the election once a majority grants its pre-vote", () => {
    const member = new Member(1n, {}, { preVote: true });
    member.node.campaign();
    member.work();
    member.receive(preVoteResp, 2n, 1);
    expect(member.work()).toMatchObject([
      { type: vote, to: 2n, term: 1 },
      { type: vote, to: 3n, term: 1 },
    ]);
    expect(member.node.raft).toMatchObject({ role: "candidate", term: 1 });
  });

  test("a pre-vote is rejected if the candidate's log is less up to date", () => {
    const member = new Member(2n, { terms: [1, 1], hardState: { term: 1, vote: NONE, commit: 0 } });
    member.receive(preVote, 1n, 2, { logTerm: 1, index: 1 });
    expect(member.work()).toMatchObject([{ type: preVoteResp, term: 1, reject: true }]);
  });

  test("a partitioned member does not depose the leader when it rejoins", () => {
    const group = new Group(THREE, {}, { preVote: true, checkQuorum: true });
    group.elect(1n);
    group.isolate(3n);
    group.get(3n).tick(50);
    group.settle();
    expect(group.get(3n).node.raft).toMatchObject({ role: "preCandidate", term: 1 });
    group.isolate();
    group.get(3n).tick(10);
    group.settle();
    expect(group.get(1n).node.raft).toMatchObject({ role: "leader", term: 1 });
  });

  test("a pre-candidate that is rejected with a later term becomes a follower in that term", () => {
    const member = new Member(1n, {}, { preVote: true });
    member.node.campaign();
    member.receive(preVoteResp, 2n, 5, { reject: true });
    expect(member.node.raft).toMatchObject({ role: "follower", term: 5 });
  });

  test("a pre-vote for an earlier term is rejected with the current term, so its sender catches up", () => {
    const member = new Member(2n, { hardState: { term: 5, vote: NONE, commit: 0 } });
    member.receive(preVote, 1n, 3);
    expect(member.work()).toMatchObject([{ type: preVoteResp, to: 1n, term: 5, reject: true }]);
  });
});

describe("thesis, 4.2.3 and 6.2: a follower with an active leader", () => {
  const makeFollower = (): Member => {
    const member = new Member(2n, {}, { checkQuorum: true });
    member.receive(heartbeat, 1n, 1);
    member.work();
    return member;
  };

  test("ignores vote requests until an election timeout has passed", () => {
    const member = makeFollower();
    member.tick(9);
    member.receive(vote, 3n, 2);
    expect(member.work()).toEqual([]);
    expect(member.node.raft.term).toBe(1);
    member.node.raft.electionTimeout = 20;
    member.tick(1);
    member.receive(vote, 3n, 2);
    expect(member.work()).toMatchObject([{ type: voteResp, to: 3n, reject: false }]);
  });

  test("votes for the target of a leadership transfer (thesis 3.10)", () => {
    const member = makeFollower();
    const context = new TextEncoder().encode("CampaignTransfer");
    member.receive(vote, 3n, 2, { context });
    expect(member.work()).toMatchObject([{ type: voteResp, to: 3n, reject: false }]);
  });

  test("ignores a vote request whose context only resembles a transfer's", () => {
    const member = makeFollower();
    member.receive(vote, 3n, 2, { context: new TextEncoder().encode("CampaignTransfex") });
    expect(member.work()).toEqual([]);
  });
});

describe("a member does not campaign", () => {
  test.each([
    { name: "if it is a learner", stored: { voters: [1n, 3n], learners: [2n] } },
    { name: "if it was removed", stored: { voters: [1n, 3n] } },
  ])("$name", ({ stored }) => {
    const member = new Member(2n, stored);
    member.tick(50);
    member.node.campaign();
    member.receive(timeoutNow, 1n, 0);
    expect(member.work()).toEqual([]);
    expect(member.node.raft).toMatchObject({ role: "follower", term: 0 });
  });

  test("until it has stored a pending snapshot", () => {
    const member = new Member(2n);
    const confState = member.node.status().config;
    const snapshot = { index: 5, term: 1, confState, data: new Uint8Array(0) };
    member.receive(MessageType.snap, 1n, 1, { snapshot });
    member.node.campaign();
    expect(member.node.raft.role).toBe("follower");
    member.work();
    member.node.campaign();
    expect(member.node.raft.role).toBe("candidate");
  });
});
