import { expect, test } from "vitest";
import { chooseChannel, selectMessagesToSend } from "#node/peer/channel-choice.ts";
import { type Message, MessageType, raftMessage } from "#raft/message.ts";

const buildMessage = (type: Message["type"], to: bigint, index = 0): Message =>
  raftMessage(type, 1n, to, 1, { index });

test("appends use the msgapp stream, other messages the message stream, and the pipeline is the fallback", () => {
  const both = { msgapp: true, message: true };
  const none = { msgapp: false, message: false };
  const app = buildMessage(MessageType.app, 2n);
  const heartbeat = buildMessage(MessageType.heartbeat, 2n);
  expect(chooseChannel(app, both)).toBe("msgapp");
  expect(chooseChannel(heartbeat, both)).toBe("message");
  expect(chooseChannel(app, { ...both, msgapp: false })).toBe("message");
  expect(chooseChannel(heartbeat, { ...both, message: false })).toBe("pipeline");
  expect(chooseChannel(app, none)).toBe("pipeline");
});

test("only the last append response to each member in a batch is sent", () => {
  const batch = [
    buildMessage(MessageType.appResp, 2n, 5),
    buildMessage(MessageType.heartbeatResp, 2n),
    buildMessage(MessageType.appResp, 3n, 5),
    buildMessage(MessageType.appResp, 2n, 6),
  ];
  expect(selectMessagesToSend(batch, 1n)).toEqual([batch[1], batch[2], batch[3]]);
});

test("local messages, snapshots and messages without a remote recipient are dropped from a batch", () => {
  const batch = [
    buildMessage(MessageType.heartbeat, 0n),
    buildMessage(MessageType.heartbeat, 1n),
    buildMessage(MessageType.hup, 2n),
    buildMessage(MessageType.checkQuorum, 2n),
    buildMessage(MessageType.unreachable, 2n),
    buildMessage(MessageType.storageAppend, 2n),
    buildMessage(MessageType.forgetLeader, 2n),
    buildMessage(MessageType.snap, 2n),
  ];
  expect(selectMessagesToSend(batch, 1n)).toEqual([]);
});
