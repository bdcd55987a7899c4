/**
 * Sends snapshots with `POST /raft/snapshot` (etcd `rafthttp/snapshot_sender.go`). The body is one frame of the
 * `message` stream, followed by the database in one of the formats of snapshot-format.ts.
 */

import type { ClientRequest, OutgoingHttpHeaders } from "node:http";
import { finished } from "node:stream/promises";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { Writer } from "#etcd-api/proto/wire.ts";
import { must } from "#lib/assert.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import type { DialTarget } from "#net/client/dial-target.ts";
import { waitForResponse } from "#net/client/http-request.ts";
import { messageSize } from "#raft/codecs/raftpb.ts";
import type { Message } from "#raft/message.ts";
import type { ReadDatabase } from "./interfaces.ts";
import { type PeerLink } from "./peer-link.ts";
import { appendChecksum, type DatabaseFormat, SNAPSHOT_PATHS } from "./snapshot-format.ts";
import { writeFrame } from "./streams/message-stream.ts";
import type { TransportContext } from "./transport-context.ts";

/** The limit for concurrent transfers to all peers. Beyond it, a transfer fails at once, and Raft retries it later. */
const IN_FLIGHT_MAX = 16;
/**
 * The time that a receiver gets to install a snapshot. The log is not compacted meanwhile, because the receiver will
 * need the entries that follow the snapshot.
 */
const INSTALL_GRACE_MS = 30_000;
/** Extra time, because a quorate node also has to convert a bbolt file. This is four times the measured time. */
const INSTALL_MS_PER_MEGABYTE = 60;
/** The longest time without progress, including the wait for the receiver's disk. */
const STALLED_MS = 60_000;

interface Transfer {
  readonly url: DialTarget;
  readonly signal: AbortSignal;
  /** Final once the database has produced its first chunk. */
  format: DatabaseFormat;
}

export class SnapshotSender {
  readonly #context: TransportContext;
  /** The recipient of each running transfer. */
  readonly #sending = new Map<AbortController, bigint>();
  readonly #graceTimers = new Set<NodeJS.Timeout>();
  /**
   * The peers whose next transfer uses bbolt, because sending them the SQLite file has failed. A bbolt file is a
   * rebuilt copy, so it can get through even if the peer has rejected our SQLite file, or is too slow to read that file
   * in place.
   */
  readonly #needsBbolt = new WeakSet<PeerLink>();
  #isClosed = false;

  constructor(context: TransportContext) {
    this.#context = context;
  }

  get inFlight(): number {
    return this.#sending.size + this.#graceTimers.size;
  }

  /** Sends a snapshot and reports the result to the sink. */
  async send(target: PeerLink, m: Message, database: ReadDatabase): Promise<void> {
    const { sink, logger } = this.#context;
    const { counters } = target;
    const about = {
      "snapshot-index": must(m.snapshot, () => "a snapshot message has no snapshot").index,
      "remote-peer-id": formatId(target.id),
    };
    if (this.#sending.size >= IN_FLIGHT_MAX) {
      logger.warn(about, "too many snapshots are being sent; delaying this snapshot");
      queueMicrotask(() => sink.reportSnapshot(target.id, "failed"));
      return;
    }
    const url = target.picker.pick();
    const controller = new AbortController();
    this.#sending.set(controller, target.id);
    counters.snapshotSendInflights += 1;
    const startedAt = performance.now();
    logger.info(about, "sending database snapshot");
    const transfer: Transfer = { url, signal: controller.signal, format: "bbolt" };
    let failure: string | undefined;
    try {
      const chunks = database(() => this.#offerSqlite(target, transfer));
      const bytes = await this.#transfer(transfer, target.id, m, chunks);
      counters.sentBytes += bytes;
      counters.snapshotSendSuccess += 1;
      counters.snapshotSendSeconds.observe((performance.now() - startedAt) / 1_000);
      logger.info({ ...about, bytes, format: transfer.format }, "sent database snapshot");
      if (!this.#isClosed) this.#startGracePeriod(bytes);
    } catch (error) {
      failure = describeNetworkFailure(error);
      if (transfer.format === "sqlite") this.#needsBbolt.add(target);
      counters.sentFailures += 1;
      counters.snapshotSendFailures += 1;
      logger.warn({ ...about, format: transfer.format, error: failure }, "failed to send database snapshot");
    } finally {
      this.#sending.delete(controller);
      counters.snapshotSendInflights -= 1;
    }
    if (!this.#isClosed) this.#reportResult(target, url, failure);
  }

  #reportResult(target: PeerLink, url: DialTarget, failure: string | undefined): void {
    const { sink } = this.#context;
    if (failure === undefined) {
      target.activate();
    } else {
      target.picker.markUnreachable(url);
      target.deactivate("post", "sendMsgSnap", failure);
      sink.reportUnreachable(target.id);
    }
    sink.reportSnapshot(target.id, failure === undefined ? "finished" : "failed");
  }

  /** Ends the transfers to a peer. */
  stop(id: bigint): void {
    for (const [controller, to] of this.#sending) {
      if (to === id) controller.abort(new Error("the peer was removed"));
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const controller of this.#sending.keys()) controller.abort(new Error("this member is stopping"));
    for (const timer of this.#graceTimers) clearTimeout(timer);
    this.#graceTimers.clear();
  }

  #startGracePeriod(bytes: number): void {
    const ms = INSTALL_GRACE_MS + (bytes / 1e6) * INSTALL_MS_PER_MEGABYTE;
    const timer = setTimeout(() => this.#graceTimers.delete(timer), ms);
    timer.unref();
    this.#graceTimers.add(timer);
  }

  /** Asks the peer whether it accepts SQLite, and sets `transfer.format`. Throws if the peer does not respond. */
  async #offerSqlite(target: PeerLink, transfer: Transfer): Promise<boolean> {
    if (this.#needsBbolt.delete(target)) return false;
    const outgoing = this.#startRequest(transfer, "GET", SNAPSHOT_PATHS.sqlite, {});
    try {
      outgoing.end();
      const { statusCode } = await waitForResponse(outgoing);
      if (statusCode === 204) transfer.format = "sqlite";
      return transfer.format === "sqlite";
    } finally {
      outgoing.destroy();
    }
  }

  #startRequest(
    { url, signal }: Transfer,
    method: string,
    path: string,
    headers: OutgoingHttpHeaders,
  ): ClientRequest {
    signal.throwIfAborted();
    const outgoing = this.#context.request(url, method, path, headers, { silenceMs: STALLED_MS });
    signal.addEventListener("abort", () => outgoing.destroy(signal.reason as Error));
    return outgoing;
  }

  /** Posts the message and the database, and returns the number of bytes sent. Throws unless the peer confirms. */
  async #transfer(
    transfer: Transfer,
    to: bigint,
    m: Message,
    database: AsyncIterable<Uint8Array>,
  ): Promise<number> {
    const chunks = database[Symbol.asyncIterator]();
    let outgoing: ClientRequest | undefined;
    let bytes = 0;
    try {
      // Building the database can take minutes, but a receiver tolerates only seconds of silence within a request.
      let chunk = await chunks.next();
      async function* body(): AsyncGenerator<Uint8Array> {
        const head = new Writer(messageSize(m));
        writeFrame(m, head);
        bytes += head.length;
        yield head.take();
        for (; chunk.done !== true; chunk = await chunks.next()) {
          bytes += chunk.value.length;
          yield chunk.value;
        }
      }
      const { format } = transfer;
      const headers = { "Content-Type": "application/octet-stream" };
      outgoing = this.#startRequest(transfer, "POST", SNAPSHOT_PATHS[format], headers);
      // The peer may reject the snapshot before the body is complete, which stops the transfer.
      const confirmed = waitForResponse(outgoing).then((response) =>
        this.#context.checkAccepted(response, to),
      );
      const content = format === "sqlite" ? appendChecksum(body()) : body();
      const sent = Promise.all([finished(outgoing, { readable: false }), writeBody(outgoing, content)]);
      await Promise.race([confirmed, sent]);
      await Promise.all([confirmed, sent]);
      return bytes;
    } finally {
      outgoing?.destroy();
      await chunks.return?.();
    }
  }
}

/**
 * Writes the chunks and ends the request. Unlike Node's `pipeline`, it only requests a chunk once the kernel has taken
 * the previous one, so the producer can free that one.
 */
async function writeBody(outgoing: ClientRequest, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  for await (const chunk of chunks) {
    await new Promise<void>((resolve, reject) => {
      outgoing.write(chunk, (error) => (error ? reject(error) : resolve()));
    });
  }
  outgoing.end();
}
