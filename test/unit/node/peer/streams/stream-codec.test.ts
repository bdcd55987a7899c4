import { expect, test } from "vitest";
import { Writer } from "#etcd-api/proto/wire.ts";
import {
  decodeBounded,
  ENTRIES_MAX,
  isLinkHeartbeat,
  LINK_HEARTBEAT,
} from "#node/peer/streams/stream-codec.ts";
import { encodeMessage } from "#raft/codecs/raftpb.ts";
import { encodeSnapshot } from "#raft/codecs/state-codec.ts";
import { EMPTY_CONF_STATE } from "#raft/conf.ts";
import { type Entry, MessageType, NO_BYTES, raftMessage } from "#raft/message.ts";

const entry: Entry = { type: 0, term: 0, index: 0, data: NO_BYTES };
const encodeAppend = (count: number): Uint8Array =>
  encodeMessage(
    raftMessage(MessageType.app, 1n, 2n, 1, { entries: Array.from({ length: count }, () => entry) }),
  );

test("decodeBounded accepts the maximum number of entries, and rejects one more", () => {
  expect(decodeBounded(encodeAppend(ENTRIES_MAX)).entries).toHaveLength(ENTRIES_MAX);
  expect(() => decodeBounded(encodeAppend(ENTRIES_MAX + 1))).toThrow(
    "more than 262144 entries in one message",
  );
});

test("decodeBounded rejects a snapshot with an oversized configuration", () => {
  const encodeSnapshotMessage = (voters: number): Uint8Array => {
    const confState = {
      voters: Array.from({ length: voters }, (_, at) => BigInt(at + 1)),
      votersOutgoing: [],
      learners: [],
      learnersNext: [],
      autoLeave: false,
    };
    const snapshot = { index: 1, term: 1, confState, data: new Uint8Array(70_000) };
    return encodeMessage(raftMessage(MessageType.snap, 1n, 2n, 1, { snapshot }));
  };
  expect(decodeBounded(encodeSnapshotMessage(3)).snapshot?.confState.voters).toEqual([1n, 2n, 3n]);
  expect(() => decodeBounded(encodeSnapshotMessage(40_000))).toThrow(
    "a configuration of more than 65536 bytes",
  );
});

test("decodeBounded rejects an oversized configuration that is spread over repeated fields", () => {
  const confState = { ...EMPTY_CONF_STATE, voters: Array.from({ length: 1000 }, () => 1n) };
  const part = encodeSnapshot({ index: 1, term: 1, confState, data: NO_BYTES });
  const message = new Writer();
  message.bytes(9, Buffer.concat(Array.from({ length: 40 }, () => part)));
  expect(() => decodeBounded(message.take())).toThrow("a configuration of more than 65536 bytes");
});

test("only a heartbeat without sender and recipient is a link heartbeat", () => {
  expect(isLinkHeartbeat(LINK_HEARTBEAT)).toBe(true);
  expect(isLinkHeartbeat(raftMessage(MessageType.heartbeat, 1n, 2n, 1))).toBe(false);
  expect(isLinkHeartbeat(raftMessage(MessageType.app, 0n, 0n, 0))).toBe(false);
});
