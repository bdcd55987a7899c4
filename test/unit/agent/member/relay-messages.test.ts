import { expect, test } from "vitest";
import { selectMessages } from "#agent/member/relay-messages.ts";
import { encodeMessage } from "#raft/codecs/raftpb.ts";
import { MessageType, raftMessage } from "#raft/message.ts";

const encode = (type: MessageType, term: number): Uint8Array =>
  encodeMessage(raftMessage(type, 1n, 2n, term));

test("a relay that is behind posts only the last heartbeat and the last response, and keeps the order", () => {
  const { heartbeat, heartbeatResp, vote } = MessageType;
  const outdated = [encode(heartbeat, 1), encode(heartbeatResp, 1)];
  const current = [encode(vote, 2), encode(heartbeat, 2), encode(vote, 3), encode(heartbeatResp, 4)];
  const keepAlive = encodeMessage(raftMessage(heartbeat, 0n, 0n, 0));
  expect(selectMessages([...outdated, ...current, keepAlive])).toEqual(current);
});
