import { expect, test } from "vitest";
import { CommitNotices } from "#node/peer/commit-notices.ts";
import { type Message, MessageType, raftMessage } from "#raft/message.ts";
import { append, heartbeat } from "./support/wire.ts";

const LEADER = { id: 1n };
const FOLLOWER = { id: 2n };
const entryAfter = (index: number): Message => ({ ...append(LEADER, FOLLOWER, index), commit: index });
const notice = (index: number): Message => ({ ...append(LEADER, FOLLOWER, index, 0), commit: index });

/** Returns a follower that has just received the second entry of a run, at time 1. */
function createNoticesInRun(): CommitNotices {
  const notices = new CommitNotices();
  for (const m of [entryAfter(1), notice(2), entryAfter(2)]) expect(notices.offer(m, 1)).toEqual([m]);
  return notices;
}

test("the commit of an occasional write is announced at once", () => {
  const notices = new CommitNotices();
  for (let index = 1; index < 5; index += 1)
    for (const m of [entryAfter(index), notice(index + 1)]) expect(notices.offer(m, index * 10)).toEqual([m]);
});

test("in a run of writes, the next append replaces the commit notice", () => {
  const notices = createNoticesInRun();
  for (let index = 3; index < 6; index += 1) {
    expect(notices.offer(notice(index), index)).toEqual([]);
    expect(notices.offer(entryAfter(index), index)).toEqual([entryAfter(index)]);
  }
  expect(notices.release()).toBeUndefined();
});

test.each([
  [20, 10, 19, true],
  [20, 25, 19, false],
  [500, 60, 47, false],
])(
  "if commits take %i ms and the client pauses %i ms, a notice may wait %i ms: %s",
  (commitMs, pauseMs, waitMs, waits) => {
    const notices = new CommitNotices();
    let sent: readonly Message[] = [];
    for (let index = 1, now = 0; index <= 22; index += 1, now += commitMs + pauseMs) {
      notices.offer(entryAfter(index), now);
      sent = notices.offer(notice(index + 1), now + commitMs);
    }
    expect([notices.waitMs, sent.length === 0]).toEqual([waitMs, waits]);
  },
);

test.each([
  ["a heartbeat", heartbeat(LEADER, FOLLOWER)],
  ["an append of another term", { ...entryAfter(3), term: 2 }],
  ["an append at another index", entryAfter(4)],
])("%s does not overtake a pending commit notice", (_name, m) => {
  const notices = createNoticesInRun();
  notices.offer(notice(3), 2);
  expect(notices.offer(m, 2)).toEqual([notice(3), m]);
});

test("a commit notice that replaces a pending one is sent at once", () => {
  const notices = createNoticesInRun();
  notices.offer({ ...notice(3), commit: 2 }, 2);
  expect(notices.offer(notice(3), 2)).toEqual([notice(3)]);
});

test.each([MessageType.prop, MessageType.readIndex])(
  "a follower that forwards messages of type %i gets commit notices at once",
  (type) => {
    const notices = createNoticesInRun();
    notices.onReceived(raftMessage(type, FOLLOWER.id, LEADER.id, 1), 1);
    expect(notices.offer(notice(3), 2)).toEqual([notice(3)]);
  },
);
