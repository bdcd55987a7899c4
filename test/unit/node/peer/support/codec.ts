/** Generates Raft messages of every kind, and splits their bytes into arbitrary chunks. */
import * as fc from "fast-check";
import { Writer } from "#etcd-api/proto/wire.ts";
import { RefusedError } from "#lib/errors.ts";
import type { StreamDecoder, StreamEncoder } from "#node/peer/streams/stream-codec.ts";
import { type Entry, type Message, MessageType, raftMessage } from "#raft/message.ts";

const anyId = fc.bigInt({ min: 1n, max: 2n ** 64n - 1n });
const anyIndex = fc.oneof(fc.nat(1_000), fc.maxSafeNat());

const anyEntry: fc.Arbitrary<Entry> = fc.record({
  type: fc.constantFrom(0, 1, 2),
  term: anyIndex,
  index: anyIndex,
  data: fc.uint8Array({ maxLength: 40 }),
});

/** A message of any wire type except snapshots. */
export const anyMessage = fc
  .record({
    type: fc.constantFrom(
      MessageType.prop,
      MessageType.app,
      MessageType.appResp,
      MessageType.vote,
      MessageType.heartbeat,
      MessageType.heartbeatResp,
      MessageType.timeoutNow,
      MessageType.readIndex,
      MessageType.preVoteResp,
    ),
    from: anyId,
    to: anyId,
    term: anyIndex,
    logTerm: anyIndex,
    index: anyIndex,
    commit: anyIndex,
    rejectHint: anyIndex,
    reject: fc.boolean(),
    context: fc.uint8Array({ maxLength: 10 }),
    entries: fc.array(anyEntry, { maxLength: 4 }),
  })
  .map(({ type, from, to, term, ...fields }) => raftMessage(type, from, to, term, fields));

/** Encodes one message as a frame. */
export function encodeFrame(encoder: StreamEncoder, m: Message): Uint8Array {
  const out = new Writer();
  encoder.encode(m, out);
  return out.take();
}

/** Encodes a link heartbeat. */
export function encodeLinkHeartbeat(encoder: StreamEncoder): Uint8Array {
  const out = new Writer();
  encoder.heartbeat(out);
  return out.take();
}

/** Splits the frames' bytes into chunks, cycling through `lengths`. Without any lengths, there is a single chunk. */
export function splitIntoChunks(frames: readonly Uint8Array[], lengths: readonly number[]): Uint8Array[] {
  const bytes = Uint8Array.from(frames.flatMap((frame) => [...frame]));
  const pieces: Uint8Array[] = [];
  for (let at = 0, turn = 0; at < bytes.length; turn += 1) {
    const length = lengths.length === 0 ? bytes.length : 1 + (lengths[turn % lengths.length] ?? 0);
    pieces.push(bytes.subarray(at, at + length));
    at += length;
  }
  return pieces;
}

/** Decodes all the messages that are complete. */
export function decodeAll(decoder: StreamDecoder): Message[] {
  const messages: Message[] = [];
  for (let m = decoder.next(); m !== undefined; m = decoder.next()) messages.push(m);
  return messages;
}

/** Returns the decoder's error, or undefined if it needs more input. */
export function catchDecodeError(decoder: StreamDecoder): unknown {
  try {
    decodeAll(decoder);
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Whether there was no error, or only a rejection of invalid input. Any other error is a bug in the decoder. */
export const isCleanResult = (error: unknown): boolean =>
  error === undefined || error instanceof RefusedError;
