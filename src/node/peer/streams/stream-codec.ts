/** The shared parts of the two stream encodings (etcd `rafthttp/{message,msgappv2_codec}.go`). Pure. */

import { MessageSchema, SnapshotSchema } from "#etcd-api/proto/gen/raft_pb.ts";
import { Reader, type Writer } from "#etcd-api/proto/wire.ts";
import { RefusedError } from "#lib/errors.ts";
import { decodeMessage } from "#raft/codecs/raftpb.ts";
import { type Message, MessageType, NONE, raftMessage } from "#raft/message.ts";

/** `message` carries any message, and `msgapp` only appends, in a shorter form. The names appear in URL paths. */
export type StreamType = "message" | "msgapp";

export interface StreamEncoder {
  /** Writes one frame. Frames must be sent in the order in which they were encoded. */
  encode(m: Message, out: Writer): void;
  /** Writes a keep-alive frame. */
  heartbeat(out: Writer): void;
}

export interface StreamDecoder {
  push(chunk: Uint8Array): void;
  /**
   * Returns the next complete message, and skips keep-alive frames.
   * @throws RefusedError malformed_stream, malformed_message. The stream is then unusable.
   */
  next(): Message | undefined;
}

/** The keep-alive frame. It is unambiguous, because every real message has a sender and a recipient. */
export const LINK_HEARTBEAT = raftMessage(MessageType.heartbeat, NONE, NONE, 0);

/** A link heartbeat only keeps a stream open. It has no sender or recipient, and never reaches Raft. */
export function isLinkHeartbeat(m: Message): boolean {
  return m.type === MessageType.heartbeat && m.from === NONE && m.to === NONE;
}

/**
 * The most entries that one message may have. An append has at most 1 MiB of entries, and the smallest entry has 6
 * bytes. A byte limit alone is not enough, because small entries and IDs take many times more memory once decoded.
 */
export const ENTRIES_MAX = 262_144;
/** Enough for about six thousand members. */
const CONF_STATE_BYTES_MAX = 65_536;
/** A message up to this size cannot exceed either limit. */
const SMALL_BYTES = CONF_STATE_BYTES_MAX;

export function malformedStreamError(what: string): RefusedError {
  return new RefusedError("malformed_stream", `malformed stream: ${what}`);
}

/** Decodes a message in memory proportional to its size. @throws RefusedError malformed_message, malformed_stream */
export function decodeBounded(bytes: Uint8Array): Message {
  if (bytes.length > SMALL_BYTES) checkShape(new Reader(bytes, "raft message"));
  return decodeMessage(bytes);
}

const ENTRIES_FIELD = MessageSchema.field.entries.number;
const SNAPSHOT_FIELD = MessageSchema.field.snapshot.number;
const METADATA_FIELD = SnapshotSchema.field.metadata.number;

function checkShape(m: Reader): void {
  let entries = 0;
  while (m.next()) {
    if (m.field === SNAPSHOT_FIELD) checkSnapshot(m.message("snapshot"));
    else {
      if (m.field === ENTRIES_FIELD) entries += 1;
      if (entries > ENTRIES_MAX)
        throw malformedStreamError(`more than ${ENTRIES_MAX} entries in one message`);
      m.skip();
    }
  }
}

/** The decoder merges repeated metadata into one configuration, so their sizes count together. */
function checkSnapshot(snapshot: Reader): void {
  let bytes = 0;
  while (snapshot.next()) {
    if (snapshot.field === METADATA_FIELD) bytes += snapshot.bytes().length;
    else snapshot.skip();
  }
  if (bytes > CONF_STATE_BYTES_MAX)
    throw malformedStreamError(`a configuration of more than ${CONF_STATE_BYTES_MAX} bytes`);
}

const uint64Bytes = new Uint8Array(8);
const uint64View = new DataView(uint64Bytes.buffer);

/** Writes a number as eight bytes, big-endian. */
export function writeUint64(out: Writer, value: number): void {
  uint64View.setUint32(0, Math.floor(value / 2 ** 32));
  uint64View.setUint32(4, value % 2 ** 32);
  out.raw(uint64Bytes);
}
