/**
 * The receiving end of a stream (etcd `rafthttp/stream.go` streamReader). It requests the stream from the peer,
 * delivers its messages, and reconnects until it is stopped.
 */

import type { ClientRequest, IncomingMessage } from "node:http";
import { RefusedError } from "#lib/errors.ts";
import type { Message } from "#raft/message.ts";
import type { DialTarget } from "#wire/client/dial-target.ts";
import { failureText } from "#wire/client/failure-text.ts";
import { plainBytes, responseOf } from "#wire/client/http-request.ts";
import { formatId } from "#wire/proto/member-id.ts";
import { type DebouncedLog, debouncedLog } from "../debounced-log.ts";
import type { PeerStatus } from "../peer-status.ts";
import type { TransportContext } from "../transport-context.ts";
import type { UrlPicker } from "../url-picker.ts";
import { hasStreams } from "../versions.ts";
import { MessageDecoder } from "./message-stream.ts";
import { MsgAppDecoder } from "./msgapp-stream.ts";
import type { StreamDecoder, StreamType } from "./stream-codec.ts";
import { STREAM_NAMES } from "./stream-writer.ts";

/** The minimum time between connection attempts. */
const DIAL_INTERVAL_MS = 100;

export class StreamReader {
  readonly #context: TransportContext;
  readonly #peerId: bigint;
  readonly #type: StreamType;
  readonly #picker: UrlPicker<DialTarget>;
  readonly #status: PeerStatus;
  readonly #onMessage: (m: Message) => void;
  readonly #log: DebouncedLog;
  #isStopped = false;
  #outgoing: ClientRequest | undefined = undefined;
  /** Ends the wait for the next attempt. */
  #wake: () => void = () => {};

  constructor(
    context: TransportContext,
    peerId: bigint,
    type: StreamType,
    picker: UrlPicker<DialTarget>,
    status: PeerStatus,
    deliver: (m: Message) => void,
  ) {
    this.#onMessage = deliver;
    this.#context = context;
    this.#peerId = peerId;
    this.#type = type;
    this.#picker = picker;
    this.#status = status;
    this.#log = debouncedLog(context.logger);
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
    const { id } = this.#context;
    const url = this.#picker.pick();
    const path = `/raft/stream/${this.#type}/${formatId(id)}`;
    const outgoing = this.#context.request(url, "GET", path, { "X-Raft-To": formatId(this.#peerId) });
    this.#outgoing = outgoing;
    let action: "dial" | "read" = "dial";
    try {
      outgoing.end();
      const response = await responseOf(outgoing);
      await this.#checkResponse(response);
      this.#context.recordVersion(this.#peerId, response);
      action = "read";
      await this.#read(response);
    } catch (error) {
      if (this.#isStopped) return;
      const reason = failureText(error);
      if (action === "dial") this.#picker.unreachable(url);
      else this.#logLost(reason);
      this.#status.deactivate(action, STREAM_NAMES[this.#type], reason);
    } finally {
      outgoing.destroy();
      this.#outgoing = undefined;
    }
  }

  /** @throws the reason if the peer refused the stream. */
  async #checkResponse(response: IncomingMessage): Promise<void> {
    const status = response.statusCode ?? 0;
    const version = response.headers["x-server-version"];
    if (!hasStreams(typeof version === "string" ? version : undefined))
      throw new Error("unsupported stream type");
    if (status === 410) {
      this.#context.sink.removedSelf();
      throw new Error("the member has been permanently removed from the cluster");
    }
    if (status === 404)
      throw new Error(
        `peer ${formatId(this.#peerId)} failed to find local node ${formatId(this.#context.id)}`,
      );
    if (status === 412) await this.#context.checkAccepted(response, this.#peerId);
    if (status !== 200) throw new Error(`unhandled http status ${status}`);
  }

  /** Delivers messages until the stream ends, and then throws the reason. */
  async #read(response: IncomingMessage): Promise<void> {
    const { id, messageBytesMax } = this.#context;
    const decoder: StreamDecoder =
      this.#type === "message"
        ? new MessageDecoder(messageBytesMax)
        : new MsgAppDecoder(id, this.#peerId, messageBytesMax);
    this.#status.activate();
    this.#log("info", "established TCP streaming connection with remote peer", {
      "stream-reader-type": STREAM_NAMES[this.#type],
      "local-member-id": formatId(id),
      "remote-peer-id": formatId(this.#peerId),
    });
    const counters = this.#context.stats.counters(this.#peerId);
    await new Promise<void>((resolve, reject) => {
      response.on("data", (chunk: Buffer) => {
        counters.receivedBytes += chunk.length;
        // Unlike in etcd, one failed request cannot leave a connected peer inactive, which would block member changes.
        this.#status.activate();
        decoder.push(plainBytes(chunk));
        try {
          for (let m = decoder.next(); m !== undefined; m = decoder.next()) this.#deliver(m);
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

  #deliver(m: Message): void {
    if (!this.#isStopped) this.#onMessage(m);
  }

  #logLost(error: string): void {
    this.#log("warn", "lost TCP streaming connection with remote peer", {
      "stream-reader-type": STREAM_NAMES[this.#type],
      "local-member-id": formatId(this.#context.id),
      "remote-peer-id": formatId(this.#peerId),
      error,
    });
  }
}
