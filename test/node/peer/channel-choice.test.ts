import { expect, test } from "vitest";
import { channelFor, messagesToSend } from "#node/peer/channel-choice.ts";
import { type Message, MessageType, message } from "#raft/message.ts";

const of = (type: Message["type"], to: bigint, index = 0): Message => message(type, 1n, to, 1, { index });

test("appends have their own stream, everything else the other; without streams there are requests", () => {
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

test("of several acknowledgements to a member the last leaves, in its place", () => {
  const batch = [
    of(MessageType.appResp, 2n, 5),
    of(MessageType.heartbeatResp, 2n),
    of(MessageType.appResp, 3n, 5),
    of(MessageType.appResp, 2n, 6),
  ];
  expect(messagesToSend(batch, 1n)).toEqual([batch[1], batch[2], batch[3]]);
});

test("what has no receiver, no place on the wire or a way of its own does not leave", () => {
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
