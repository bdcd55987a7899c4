/**
 * The receiving end of a stream (etcd `rafthttp/stream.go` streamReader). It requests the stream from the peer,
 * delivers its messages, and reconnects until it is stopped.
 */

import type { ClientRequest, IncomingMessage } from "node:http";
import { formatId } from "#etcd-api/proto/member-id.ts";
import { toPlainBytes } from "#lib/bytes/bytes.ts";
import { RefusedError } from "#lib/errors.ts";
import type { LogFields } from "#lib/log/log-entry.ts";
import { MSG } from "#lib/log/log-messages.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import { waitForResponse } from "#net/client/http-request.ts";
import type { Message } from "#raft/message.ts";
import { createDebouncedLog, type DebouncedLog } from "../debounced-log.ts";
import { type PeerLink } from "../peer-link.ts";
import { hasStreams } from "../versions.ts";
import { MessageDecoder } from "./message-stream.ts";
import { MsgAppDecoder } from "./msgapp-stream.ts";
import type { StreamDecoder, StreamType } from "./stream-codec.ts";
import { STREAM_NAMES } from "./stream-writer.ts";

/** The minimum time between connection attempts. */
const DIAL_INTERVAL_MS = 100;

export class StreamReader {
  readonly #link: PeerLink;
  readonly #type: StreamType;
  readonly #deliver: (m: Message) => void;
  readonly #log: DebouncedLog;
  #isStopped = false;
  #outgoing: ClientRequest | undefined = undefined;
  /** Ends the wait for the next attempt. */
  #wake: () => void = () => {};

  constructor(link: PeerLink, type: StreamType, deliver: (m: Message) => void) {
    this.#deliver = deliver;
    this.#link = link;
    this.#type = type;
    this.#log = createDebouncedLog(link.context.logger);
  }

  /** Resolves when the reader has been stopped. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      const startedAt = performance.now();
      await this.#attempt();
      const wait = DIAL_INTERVAL_MS - (performance.now() - startedAt);
      if (!this.#isStopped && wait > 0) await this.#sleep(wait);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#outgoing?.destroy();
    this.#wake();
  }

  async #sleep(ms: number): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      timer = setTimeout(resolve, ms);
    });
    clearTimeout(timer);
  }

  async #attempt(): Promise<void> {
    const { id } = this.#link.context;
    const url = this.#link.picker.pick();
    const path = `/raft/stream/${this.#type}/${formatId(id)}`;
    const outgoing = this.#link.context.request(url, "GET", path, { "X-Raft-To": formatId(this.#link.id) });
    this.#outgoing = outgoing;
    let action: "dial" | "read" = "dial";
    try {
      outgoing.end();
      const response = await waitForResponse(outgoing);
      await this.#checkResponse(response);
      this.#link.context.recordVersion(this.#link.id, response);
      action = "read";
      await this.#read(response);
    } catch (error) {
      if (this.#isStopped) return;
      const reason = describeNetworkFailure(error);
      if (action === "dial") this.#link.picker.markUnreachable(url);
      else
        this.#log("warn", MSG.streamLost, {
          ...this.#logFields,
          error: reason,
        });
      this.#link.deactivate(action, STREAM_NAMES[this.#type], reason);
    } finally {
      outgoing.destroy();
      this.#outgoing = undefined;
    }
  }

  /** Throws an error with the reason if the peer rejected the stream. */
  async #checkResponse(response: IncomingMessage): Promise<void> {
    const status = response.statusCode ?? 0;
    const version = response.headers["x-server-version"];
    if (!hasStreams(typeof version === "string" ? version : undefined))
      throw new Error("unsupported stream type");
    if (status === 410) {
      this.#link.context.sink.reportSelfRemoved();
      throw new Error("the member has been permanently removed from the cluster");
    }
    if (status === 404)
      throw new Error(
        `peer ${formatId(this.#link.id)} failed to find local node ${formatId(this.#link.context.id)}`,
      );
    if (status === 412) await this.#link.context.checkAccepted(response, this.#link.id);
    if (status !== 200) throw new Error(`unhandled http status ${status}`);
  }

  /** Delivers messages until the stream ends, and then throws the reason. */
  async #read(response: IncomingMessage): Promise<void> {
    const { id, messageBytesMax } = this.#link.context;
    const decoder: StreamDecoder =
      this.#type === "message"
        ? new MessageDecoder(messageBytesMax)
        : new MsgAppDecoder(id, this.#link.id, messageBytesMax);
    this.#link.activate();
    this.#log("info", MSG.streamEstablished, this.#logFields);
    const counters = this.#link.counters;
    // Bytes only count once a message for Raft has arrived, because a member that hangs still sends link heartbeats.
    // etcd does not count those for the peer either, and agents take the counter for a sign of life.
    let uncountedBytes = 0;
    await new Promise<void>((resolve, reject) => {
      response.on("data", (chunk: Buffer) => {
        uncountedBytes += chunk.length;
        // Any data marks the peer as active again. In etcd, one failed request can leave a connected peer marked as
        // inactive, which blocks membership changes.
        this.#link.activate();
        decoder.push(toPlainBytes(chunk));
        try {
          for (let m = decoder.next(); m !== undefined; m = decoder.next()) {
            counters.receivedBytes += uncountedBytes;
            uncountedBytes = 0;
            if (!this.#isStopped) this.#deliver(m);
          }
        } catch (error) {
          // A bug in our message handling must not be treated as a connection failure.
          if (!(error instanceof RefusedError)) throw error;
          reject(error);
          response.destroy();
        }
      });
      response.on("error", reject);
      response.on("end", resolve);
      response.on("close", resolve);
    });
    throw new Error("EOF");
  }

  get #logFields(): LogFields {
    return { "stream-reader-type": STREAM_NAMES[this.#type], ...this.#link.about };
  }
}
