/** What the two kinds of streams have in common (etcd `rafthttp/{message,msgappv2_codec}.go`). Pure. */
import { RefusedError } from "../../lib/errors.ts";
import { Reader, type Writer } from "../../wire/proto/wire.ts";
import { type Message, MessageType, message, NONE } from "../raft/message.ts";
import { decodeMessage } from "../raft/raftpb.ts";

/** `message` carries everything, `msgapp` appends only, in a shorter form. The names are those of the paths. */
export type StreamType = "message" | "msgapp";

export interface StreamEncoder {
  /** Writes one message as a frame. Frames have to be sent in the order in which they are made. */
  encode(m: Message, out: Writer): void;
  /** Writes the frame that says only that the sender is alive. */
  heartbeat(out: Writer): void;
}

export interface StreamDecoder {
  push(chunk: Uint8Array): void;
  /**
   * The next message that is there as a whole; heartbeats of the link are passed over.
   * @throws RefusedError malformed_stream, malformed_message: nothing that follows makes sense.
   */
  next(): Message | undefined;
}

/** Says that the link is alive, and nothing else: no message of Raft is without sender and receiver. */
export const LINK_HEARTBEAT: Message = message(MessageType.heartbeat, NONE, NONE, 0);

export function isLinkHeartbeat(m: Message): boolean {
  return m.type === MessageType.heartbeat && m.from === NONE && m.to === NONE;
}

/**
 * Entries in one message: an append takes at most 1 MiB of them, and the smallest has 6 bytes. Decoded, small entries
 * and ids take many times the bytes that they have on the wire: a bound on bytes alone would not do.
 */
export const ENTRIES_MAX = 262_144;
/** Bytes of a configuration: some six thousand members. */
const CONF_STATE_BYTES_MAX = 65_536;
/** No message below this can exceed the two. */
const SMALL_BYTES = CONF_STATE_BYTES_MAX;

export function malformed(what: string): RefusedError {
  return new RefusedError("malformed_stream", `the stream makes no sense: ${what}`);
}

/** A message whose memory is in proportion to its bytes. @throws RefusedError malformed_message, malformed_stream. */
export function decodeBounded(bytes: Uint8Array): Message {
  if (bytes.length > SMALL_BYTES) checkShape(new Reader(bytes, "raft message"));
  return decodeMessage(bytes);
}

/** Field numbers of raftpb.Message, raftpb.Snapshot and raftpb.SnapshotMetadata. */
const ENTRIES_FIELD = 7;
const SNAPSHOT_FIELD = 9;
const METADATA_FIELD = 2;
const CONF_STATE_FIELD = 1;

function checkShape(m: Reader): void {
  let entries = 0;
  while (m.next()) {
    if (m.field === SNAPSHOT_FIELD) checkSnapshot(m.message("snapshot"));
    else {
      if (m.field === ENTRIES_FIELD) entries += 1;
      if (entries > ENTRIES_MAX) throw malformed(`more than ${ENTRIES_MAX} entries in one message`);
      m.skip();
    }
  }
}

function checkSnapshot(snapshot: Reader): void {
  while (snapshot.next()) {
    if (snapshot.field !== METADATA_FIELD) {
      snapshot.skip();
      continue;
    }
    const metadata = snapshot.message("snapshot metadata");
    while (metadata.next()) {
      if (metadata.field !== CONF_STATE_FIELD) metadata.skip();
      else if (metadata.bytes().length > CONF_STATE_BYTES_MAX)
        throw malformed(`a configuration of more than ${CONF_STATE_BYTES_MAX} bytes`);
    }
  }
}

const eight = new Uint8Array(8);
const eightView = new DataView(eight.buffer);

/** Eight bytes, big-endian. */
export function writeUint64(out: Writer, value: number): void {
  eightView.setUint32(0, Math.floor(value / 2 ** 32));
  eightView.setUint32(4, value % 2 ** 32);
  out.raw(eight);
}
