/**
 * The `msgapp` stream: a compact encoding of appends. Most frames omit sender, term and index, because
 * both ends derive them from earlier frames. Source: etcd `rafthttp/msgappv2_codec.go`. Pure.
 *
 * | kind | what follows                                                                        |
 * | ---- | ----------------------------------------------------------------------------------- |
 * | 0    | nothing: the link is alive                                                          |
 * | 1    | the number of entries, then size and bytes of each, then the commit index           |
 * | 2    | size and bytes of a whole message, from which both ends take the term and the index |
 *
 * Numbers have 8 bytes, big-endian.
 */

import type { Writer } from "#etcd-api/proto/wire.ts";
import { decodeEntry, writeEntry } from "#raft/codecs/raftpb.ts";
import { type Entry, entrySize, type Message, MessageType, type NodeId, raftMessage } from "#raft/message.ts";
import { ByteQueue } from "./byte-queue.ts";
import { writeFrame } from "./message-stream.ts";
import {
  decodeBounded,
  ENTRIES_MAX,
  malformedStreamError,
  type StreamDecoder,
  type StreamEncoder,
  writeUint64,
} from "./stream-codec.ts";

const HEARTBEAT = 0;
const ENTRIES = 1;
const MESSAGE = 2;
const NUMBER_BYTES = 8;
const HEARTBEAT_KIND = Uint8Array.of(HEARTBEAT);
const ENTRIES_KIND = Uint8Array.of(ENTRIES);
const MESSAGE_KIND = Uint8Array.of(MESSAGE);

/** The term and previous index that both ends expect for the next append. */
interface Position {
  term: number;
  index: number;
}

function advancePast(position: Position, m: Message): void {
  position.term = m.term;
  position.index = m.entries.at(-1)?.index ?? m.index;
}

export class MsgAppEncoder implements StreamEncoder {
  readonly #position: Position = { term: 0, index: 0 };

  encode(m: Message, out: Writer): void {
    const position = this.#position;
    if (m.index === position.index && m.logTerm === position.term && m.logTerm === m.term) {
      position.index += m.entries.length;
      writeEntries(m, out);
    } else {
      advancePast(position, m);
      out.raw(MESSAGE_KIND);
      writeFrame(m, out);
    }
  }

  heartbeat(out: Writer): void {
    out.raw(HEARTBEAT_KIND);
  }
}

function writeEntries({ entries, commit }: Message, out: Writer): void {
  out.raw(ENTRIES_KIND);
  writeUint64(out, entries.length);
  for (const entry of entries) {
    writeUint64(out, entrySize(entry));
    writeEntry(out, entry);
  }
  writeUint64(out, commit);
}

/** The part of a frame that is read next. */
type Stage =
  | { readonly type: "kind" }
  | { readonly type: "count" }
  | { readonly type: "entrySize"; readonly left: number }
  | { readonly type: "entry"; readonly left: number; readonly size: number }
  | { readonly type: "commit" }
  | { readonly type: "messageSize" }
  | { readonly type: "message"; readonly size: number };

const KIND: Stage = { type: "kind" };
const COUNT: Stage = { type: "count" };
const COMMIT: Stage = { type: "commit" };
const MESSAGE_SIZE: Stage = { type: "messageSize" };

export class MsgAppDecoder implements StreamDecoder {
  readonly #queue = new ByteQueue();
  readonly #position: Position = { term: 0, index: 0 };
  readonly #local: NodeId;
  readonly #remote: NodeId;
  readonly #bytesMax: number;
  #stage: Stage = KIND;
  /** The entries of the current frame so far, and their size. */
  #entries: Entry[] = [];
  #bytes = 0;

  /** @param remote The sender of the reconstructed appends. */
  constructor(local: NodeId, remote: NodeId, bytesMax: number) {
    this.#local = local;
    this.#remote = remote;
    this.#bytesMax = bytesMax;
  }

  push(chunk: Uint8Array): void {
    this.#queue.push(chunk);
  }

  next(): Message | undefined {
    while (this.#queue.length >= this.#getBytesNeeded()) {
      const m = this.#readStage();
      if (m !== undefined) return m;
    }
    return undefined;
  }

  #getBytesNeeded(): number {
    const stage = this.#stage;
    if (stage.type === "kind") return 1;
    return stage.type === "entry" || stage.type === "message" ? stage.size : NUMBER_BYTES;
  }

  #readStage(): Message | undefined {
    const queue = this.#queue;
    const stage = this.#stage;
    switch (stage.type) {
      case "kind":
        this.#stage = getStageAfterKind(queue.takeByte());
        break;
      case "count":
        this.#stage = this.#beginEntries(queue.takeUint64());
        break;
      case "entrySize": {
        const size = queue.takeUint64();
        this.#bytes += NUMBER_BYTES + size;
        this.#checkSize(this.#bytes);
        this.#stage = { type: "entry", left: stage.left, size };
        break;
      }
      case "entry": {
        this.#entries.push(decodeEntry(queue.take(stage.size)));
        const left = stage.left - 1;
        this.#stage = left === 0 ? COMMIT : { type: "entrySize", left };
        break;
      }
      case "commit":
        this.#stage = KIND;
        return this.#buildAppend(queue.takeUint64());
      case "messageSize": {
        const size = queue.takeUint64();
        this.#checkSize(size);
        this.#stage = { type: "message", size };
        break;
      }
      case "message": {
        const m = decodeBounded(queue.take(stage.size));
        if (m.type !== MessageType.app)
          throw malformedStreamError(`a message of type ${m.type} in an append stream`);
        advancePast(this.#position, m);
        this.#stage = KIND;
        return m;
      }
    }
    return undefined;
  }

  #beginEntries(count: number): Stage {
    if (count > ENTRIES_MAX) throw malformedStreamError(`${count} entries in one append`);
    this.#entries = [];
    this.#bytes = 0;
    return count === 0 ? COMMIT : { type: "entrySize", left: count };
  }

  #buildAppend(commit: number): Message {
    if (commit > Number.MAX_SAFE_INTEGER) throw malformedStreamError(`commit index ${commit}`);
    const position = this.#position;
    const { term, index } = position;
    const entries = this.#entries;
    position.index += entries.length;
    this.#entries = [];
    return raftMessage(MessageType.app, this.#remote, this.#local, term, {
      logTerm: term,
      index,
      entries,
      commit,
    });
  }

  #checkSize(bytes: number): void {
    if (bytes > this.#bytesMax) {
      throw malformedStreamError(`a message of ${bytes} bytes exceeds the limit of ${this.#bytesMax}`);
    }
  }
}

function getStageAfterKind(kind: number): Stage {
  switch (kind) {
    case HEARTBEAT:
      return KIND;
    case ENTRIES:
      return COUNT;
    case MESSAGE:
      return MESSAGE_SIZE;
    default:
      throw malformedStreamError(`unknown frame kind ${kind}`);
  }
}
