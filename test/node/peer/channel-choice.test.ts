import { expect, test } from "vitest";
import { channelFor, messagesToSend } from "#node/peer/channel-choice.ts";
import { type Message, MessageType, message } from "#raft/message.ts";

const of = (type: Message["type"], to: bigint, index = 0): Message => message(type, 1n, to, 1, { index });

test("appends use the msgapp stream, other messages the message stream, and the pipeline is the fallback", () => {
  const both = { msgapp: true, message: true };
  const none = { msgapp: false, message: false };
  const app = of(MessageType.app, 2n);
  const heartbeat = of(MessageType.heartbeat, 2n);
  expect(channelFor(app, both)).toBe("msgapp");
  expect(channelFor(heartbeat, both)).toBe("message");
  expect(channelFor(app, { ...both, msgapp: false })).toBe("message");
  expect(channelFor(heartbeat, { ...both, message: false })).toBe("pipeline");
  expect(channelFor(app, none)).toBe("pipeline");
});

test("only the last append response to each member in a batch is sent", () => {
  const batch = [
    of(MessageType.appResp, 2n, 5),
    of(MessageType.heartbeatResp, 2n),
    of(MessageType.appResp, 3n, 5),
    of(MessageType.appResp, 2n, 6),
  ];
  expect(messagesToSend(batch, 1n)).toEqual([batch[1], batch[2], batch[3]]);
});

test("local messages, snapshots and messages without a remote recipient are dropped from a batch", () => {
  const batch = [
    of(MessageType.heartbeat, 0n),
    of(MessageType.heartbeat, 1n),
    of(MessageType.hup, 2n),
    of(MessageType.checkQuorum, 2n),
    of(MessageType.unreachable, 2n),
    of(MessageType.storageAppend, 2n),
    of(MessageType.forgetLeader, 2n),
    of(MessageType.snap, 2n),
  ];
  expect(messagesToSend(batch, 1n)).toEqual([]);
});
