/**
 * The `message` stream: each frame is a length (8 bytes, big-endian) and a message. A snapshot transfer starts with the
 * same frame. Source: etcd `rafthttp/message.go`. Pure.
 */

import type { Writer } from "#etcd-api/proto/wire.ts";
import { messageSize, writeMessage } from "#raft/codecs/raftpb.ts";
import type { Message } from "#raft/message.ts";
import { ByteQueue } from "./byte-queue.ts";
import {
  decodeBounded,
  isLinkHeartbeat,
  LINK_HEARTBEAT,
  malformedStreamError,
  type StreamDecoder,
  type StreamEncoder,
  writeUint64,
} from "./stream-codec.ts";

const LENGTH_BYTES = 8;

/** Writes the message's length as eight bytes, and then the message. */
export function writeFrame(m: Message, out: Writer): void {
  writeUint64(out, messageSize(m));
  writeMessage(out, m);
}

export class MessageEncoder implements StreamEncoder {
  encode(m: Message, out: Writer): void {
    writeFrame(m, out);
  }

  heartbeat(out: Writer): void {
    writeFrame(LINK_HEARTBEAT, out);
  }
}

/** Splits incoming bytes into frames. It buffers at most one frame and the rest of its last chunk. */
export class MessageFrameReader {
  readonly queue = new ByteQueue();
  readonly #bytesMax: number;
  /** The length of the current frame, once it has been read. */
  #length: number | undefined = undefined;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns the next payload, or undefined while it is incomplete. @throws RefusedError malformed_stream */
  next(): Uint8Array | undefined {
    if (this.#length === undefined) {
      if (this.queue.length < LENGTH_BYTES) return undefined;
      this.#length = this.queue.takeUint64();
      if (this.#length > this.#bytesMax) {
        throw malformedStreamError(
          `a message of ${this.#length} bytes exceeds the limit of ${this.#bytesMax}`,
        );
      }
    }
    if (this.queue.length < this.#length) return undefined;
    const bytes = this.queue.take(this.#length);
    this.#length = undefined;
    return bytes;
  }
}

export class MessageDecoder implements StreamDecoder {
  readonly #frames: MessageFrameReader;

  /** @param bytesMax A larger message makes `next` throw RefusedError malformed_stream. */
  constructor(bytesMax: number) {
    this.#frames = new MessageFrameReader(bytesMax);
  }

  push(chunk: Uint8Array): void {
    this.#frames.queue.push(chunk);
  }

  next(): Message | undefined {
    for (;;) {
      const bytes = this.#frames.next();
      if (bytes === undefined) return undefined;
      const m = decodeBounded(bytes);
      if (!isLinkHeartbeat(m)) return m;
    }
  }
}
