/**
 * Receives a snapshot: first the message, then the database, which is saved before the message is delivered. Source:
 * etcd `rafthttp/http.go` snapshotHandler.
 */

import type { IncomingMessage } from "node:http";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { freeAfterUse } from "#lib/bytes/free-after-use.ts";
import { RefusedError } from "#lib/errors.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import { messageSize } from "#raft/codecs/raftpb.ts";
import { type Message, MessageType, type Snapshot } from "#raft/message.ts";
import { BodyError, ByteBudget, readBodyChunks } from "./request-body.ts";
import { type DatabaseFormat, verifyChecksum } from "./snapshot-format.ts";
import { MessageFrameReader } from "./streams/message-stream.ts";
import { decodeBounded } from "./streams/stream-codec.ts";
import type { TransportContext } from "./transport-context.ts";

/** The message holds the v2 store as JSON, which must fit in a string. Concurrent transfers share this limit. */
const MESSAGE_BYTES_MAX = 512 * 1024 * 1024;
/** Twice etcd's recommended maximum. The limit keeps a hostile sender from filling the disk. */
const DATABASE_BYTES_MAX = 16 * 1024 * 1024 * 1024;
/** Concurrent transfers. A leader starts a second one only if it believes that the first was lost. */
const RECEIVING_MAX = 4;

export interface SnapshotOutcome {
  readonly status: 204 | 400 | 500 | 503;
  readonly text: string;
}

const TOO_MANY = "too many concurrent incoming snapshots";

export class SnapshotReceiver {
  readonly #context: TransportContext;
  readonly #databaseBytesMax: number;
  readonly #budget: ByteBudget = new ByteBudget(MESSAGE_BYTES_MAX);
  #receiving = 0;

  constructor(context: TransportContext, databaseBytesMax = DATABASE_BYTES_MAX) {
    this.#context = context;
    this.#databaseBytesMax = databaseBytesMax;
  }

  async receive(request: IncomingMessage, format: DatabaseFormat): Promise<SnapshotOutcome> {
    if (this.#receiving >= RECEIVING_MAX) return { status: 503, text: TOO_MANY };
    this.#receiving += 1;
    const startedAt = performance.now();
    const chunks = freeAfterUse(readBodyChunks(request, this.#context.readTimeoutMs));
    const body = format === "sqlite" ? verifyChecksum(chunks) : chunks;
    let held = 0;
    try {
      const frames = new MessageFrameReader(MESSAGE_BYTES_MAX);
      let bytes = frames.next();
      while (bytes === undefined) {
        const chunk = await body.next();
        if (chunk.done === true) throw new BodyError("broken", "unexpected EOF");
        if (!this.#budget.take(chunk.value.length)) {
          return { status: 503, text: TOO_MANY };
        }
        held += chunk.value.length;
        // Copy the chunk, because it is freed before we are done with the message.
        frames.queue.push(new Uint8Array(chunk.value));
        bytes = frames.next();
      }
      const message = decodeBounded(bytes);
      const { type, snapshot } = message;
      if (type !== MessageType.snap || snapshot === undefined)
        return { status: 400, text: "wrong raft message type" };
      return await this.#install(message, snapshot, format, frames.queue.takeAll(), body, startedAt);
    } catch (error) {
      if (!(error instanceof BodyError || error instanceof RefusedError)) throw error;
      return { status: 400, text: `failed to decode raft message (${error.message})` };
    } finally {
      this.#receiving -= 1;
      this.#budget.release(held);
      await body.return(undefined);
    }
  }

  /**
   * Saves the database and then delivers the message.
   * @param buffered The database bytes that arrived together with the message.
   */
  async #install(
    message: Message,
    snapshot: Snapshot,
    format: DatabaseFormat,
    buffered: readonly Uint8Array[],
    rest: AsyncIterable<Uint8Array>,
    startedAt: number,
  ): Promise<SnapshotOutcome> {
    const { logger, sink, stats } = this.#context;
    const rejection = this.#context.checkMessage(message);
    if (rejection !== undefined)
      return { status: 500, text: `failed to process raft message (${rejection})` };
    const counters = stats.getCounters(message.from);
    const about = {
      "local-member-id": formatId(this.#context.id),
      "remote-snapshot-sender-id": formatId(message.from),
      "incoming-snapshot-index": snapshot.index,
      format,
    };
    logger.info(about, "receiving database snapshot");
    counters.snapshotReceiveInflights += 1;
    const bytesMax = this.#databaseBytesMax;
    let bytes = 0;
    async function* readDatabase(): AsyncGenerator<Uint8Array> {
      for (const chunk of buffered) {
        bytes += chunk.length;
        yield chunk;
      }
      for await (const chunk of rest) {
        bytes += chunk.length;
        if (bytes > bytesMax) throw new BodyError("tooLong", `the database is longer than ${bytesMax} bytes`);
        yield chunk;
      }
    }
    try {
      await sink.saveDatabase(snapshot.index, readDatabase(), format);
    } catch (error) {
      const reason = describeNetworkFailure(error);
      counters.snapshotReceiveFailures += 1;
      logger.warn({ ...about, error: reason }, "failed to save incoming database snapshot");
      return { status: 500, text: `failed to save KV snapshot (${reason})` };
    } finally {
      counters.snapshotReceiveInflights -= 1;
      counters.receivedBytes += bytes + messageSize(message);
    }
    sink.deliver(message);
    counters.snapshotReceiveSuccess += 1;
    counters.snapshotReceiveSeconds.observe((performance.now() - startedAt) / 1_000);
    logger.info({ ...about, "incoming-snapshot-size-bytes": bytes }, "received and saved database snapshot");
    return { status: 204, text: "" };
  }
}
