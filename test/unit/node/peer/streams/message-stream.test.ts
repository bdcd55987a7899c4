import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MessageDecoder, MessageEncoder } from "#node/peer/streams/message-stream.ts";
import { type Message, MessageType, raftMessage } from "#raft/message.ts";
import {
  anyMessage,
  catchDecodeError,
  decodeAll,
  encodeFrame,
  encodeLinkHeartbeat,
  isCleanResult,
  splitIntoChunks,
} from "../support/codec.ts";

const MIB = 1024 * 1024;
/** The frame that an idle stream of etcd 3.4.23 and 3.5.16 carries every 5/3 s. */
const LINK_HEARTBEAT = "000000000000001e08081000180020002800300040004a0a12080a0228001000180050005800";

test("the message stream's link heartbeat has etcd's bytes, and the decoder drops it", () => {
  expect(Buffer.from(encodeLinkHeartbeat(new MessageEncoder())).toString("hex")).toBe(LINK_HEARTBEAT);
  const decoder = new MessageDecoder(MIB);
  decoder.push(Buffer.from(LINK_HEARTBEAT.repeat(2), "hex"));
  expect(decoder.next()).toBeUndefined();
});

test("a message stream frame is a length followed by the message", () => {
  const m = raftMessage(MessageType.heartbeat, 0x7bn, 0x1c8n, 5, { commit: 6 });
  const frame = Buffer.from(encodeFrame(new MessageEncoder(), m)).toString("hex");
  const envelope = "0810c803187b2005280030004006";
  expect(frame).toBe(`000000000000001f08${envelope}4a0a12080a0228001000180050005800`);
});

test("messages survive a round trip through the message stream, however it is chunked", async () => {
  await fc.assert(
    fc.property(fc.array(anyMessage, { maxLength: 8 }), fc.array(fc.nat(60)), (messages, cuts) => {
      const encoder = new MessageEncoder();
      const frames = messages.flatMap((m) => [encodeFrame(encoder, m), encodeLinkHeartbeat(encoder)]);
      const decoder = new MessageDecoder(MIB);
      const decoded: Message[] = [];
      for (const chunk of splitIntoChunks(frames, cuts)) {
        decoder.push(chunk);
        decoded.push(...decodeAll(decoder));
      }
      expect(decoded).toEqual(messages);
    }),
  );
});

test.for(["0000000000100001", "ffffffffffffffff", "8000000000000000"])(
  "the message decoder rejects a length of 0x%s before buffering the frame",
  (length) => {
    const decoder = new MessageDecoder(MIB);
    decoder.push(Buffer.from(length, "hex"));
    expect(() => decoder.next()).toThrow(/a message of \d+ bytes exceeds the limit of 1048576/);
  },
);

test("the message decoder decodes, waits or rejects cleanly on random input", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 300 }), fc.nat(40), (bytes, length) => {
      const decoder = new MessageDecoder(MIB);
      decoder.push(Uint8Array.of(0, 0, 0, 0, 0, 0, 0, length));
      decoder.push(bytes);
      expect(catchDecodeError(decoder)).toSatisfy(isCleanResult);
    }),
    { numRuns: 2_000 },
  );
});
