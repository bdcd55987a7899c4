/**
 * Sends each message as a `POST /raft` request (etcd `rafthttp/pipeline.go`). It is the fallback for a peer without a
 * stream, and the only channel to a remote, which is a sender that is not in our configuration yet.
 */

import type { ClientRequest } from "node:http";
import { getErrorCode } from "#lib/errors.ts";
import { describeNetworkFailure } from "#net/client/describe-network-failure.ts";
import type { DialTarget } from "#net/client/dial-target.ts";
import { waitForResponse } from "#net/client/http-request.ts";
import { encodeMessage } from "#raft/codecs/raftpb.ts";
import { type Message, MessageType } from "#raft/message.ts";
import { type PeerLink } from "./peer-link.ts";

const CONCURRENT_POSTS_MAX = 4;
/** Messages are dropped while this many are waiting. */
const QUEUE_MAX = 64;

interface QueuedMessage {
  readonly m: Message;
  readonly since: number;
}

export class Pipeline {
  readonly #link: PeerLink;
  readonly #waiting: QueuedMessage[] = [];
  readonly #requests = new Set<ClientRequest>();
  #posting = 0;
  #isStopped = false;

  constructor(link: PeerLink) {
    this.#link = link;
  }

  /** Queues a message, or returns false if it had to be dropped. */
  send(m: Message): boolean {
    if (this.#isStopped || this.#waiting.length >= QUEUE_MAX) return false;
    this.#waiting.push({ m, since: performance.now() });
    if (this.#posting < CONCURRENT_POSTS_MAX) void this.#drainQueue();
    return true;
  }

  /** Drops the queued messages, aborts the running requests and marks the link as inactive. */
  stop(): void {
    this.#isStopped = true;
    this.#waiting.length = 0;
    for (const request of this.#requests) request.destroy();
    this.#link.stop();
  }

  /** Posts messages until the queue is empty. */
  async #drainQueue(): Promise<void> {
    this.#posting += 1;
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      // Drop messages older than an election timeout. Stale heartbeats from a deposed leader would delay an election.
      if (performance.now() - next.since > this.#link.context.dialTimeoutMs) this.#reportLost(next.m);
      else await this.#post(next.m);
    }
    this.#posting -= 1;
  }

  async #post(m: Message): Promise<void> {
    const url = this.#link.picker.pick();
    const startedAt = performance.now();
    const body = encodeMessage(m);
    try {
      await this.#request(url, m.type, body);
      this.#link.activate();
      if (m.type === MessageType.app) this.#link.followerStats?.recordSuccess(performance.now() - startedAt);
      this.#link.counters.sentBytes += body.length;
    } catch (error) {
      const reason = describeNetworkFailure(error);
      if (this.#isStopped) return;
      this.#link.picker.markUnreachable(url);
      this.#link.deactivate("write", "pipeline", reason);
      this.#reportLost(m);
    }
  }

  #reportLost(m: Message): void {
    if (m.type === MessageType.app) this.#link.followerStats?.recordFailure();
    this.#link.counters.sentFailures += 1;
    this.#link.context.sink.reportUnreachable(m.to);
  }

  /** Posts one encoded message, and retries if a reused connection was reset. Throws unless the peer accepts it. */
  async #request(url: DialTarget, type: MessageType, body: Uint8Array): Promise<void> {
    for (;;) {
      const outgoing = this.#startRequest(url, type, body.length);
      try {
        await this.#link.context.checkAccepted(await waitForResponse(outgoing.end(body)), this.#link.id);
        return;
      } catch (error) {
        outgoing.destroy();
        // The peer may have closed the idle connection. If it did receive the message, Raft ignores the duplicate.
        const isStale = outgoing.reusedSocket && getErrorCode(error) === "ECONNRESET";
        if (!isStale || this.#isStopped) throw error;
      } finally {
        this.#requests.delete(outgoing);
      }
    }
  }

  #startRequest(url: DialTarget, type: MessageType, length: number): ClientRequest {
    // A duplicate proposal would be applied twice. Proposals use a new connection, so they are never retried.
    const pool = type === MessageType.prop ? undefined : this.#link.context.pool;
    const headers = { "Content-Type": "application/protobuf", "Content-Length": String(length) };
    const outgoing = this.#link.context.request(url, "POST", "/raft", headers, { pool });
    this.#requests.add(outgoing);
    return outgoing;
  }
}
