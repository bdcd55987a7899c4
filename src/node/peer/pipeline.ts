/**
 * Sends each message as a `POST /raft` request (etcd `rafthttp/pipeline.go`). It is the fallback for a peer without a
 * stream, and the only channel to a remote.
 */

import type { ClientRequest } from "node:http";
import { codeOf } from "#lib/errors.ts";
import { type Message, MessageType } from "#raft/message.ts";
import { encodeMessage } from "#raft/raftpb.ts";
import type { DialTarget } from "#wire/client/dial-target.ts";
import { failureText } from "#wire/client/failure-text.ts";
import { responseOf } from "#wire/client/http-request.ts";
import type { FollowerStats } from "./follower-stats.ts";
import type { PeerStatus } from "./peer-status.ts";
import type { TransportContext } from "./transport-context.ts";
import type { UrlPicker } from "./url-picker.ts";

const CONCURRENT_POSTS_MAX = 4;
/** Further messages are dropped. */
const QUEUE_MAX = 64;

interface Waiting {
  readonly m: Message;
  readonly since: number;
}

export class Pipeline {
  readonly #context: TransportContext;
  readonly #peerId: bigint;
  readonly #picker: UrlPicker<DialTarget>;
  readonly #status: PeerStatus;
  /** Undefined for remotes, which are not followers yet. */
  readonly #followerStats: FollowerStats | undefined;
  readonly #waiting: Waiting[] = [];
  readonly #requests = new Set<ClientRequest>();
  #posting = 0;
  #isStopped = false;

  constructor(
    context: TransportContext,
    peerId: bigint,
    picker: UrlPicker<DialTarget>,
    status: PeerStatus,
    followerStats: FollowerStats | undefined,
  ) {
    this.#context = context;
    this.#peerId = peerId;
    this.#picker = picker;
    this.#status = status;
    this.#followerStats = followerStats;
  }

  /** @returns false if the message was dropped. */
  send(m: Message): boolean {
    if (this.#isStopped || this.#waiting.length >= QUEUE_MAX) return false;
    this.#waiting.push({ m, since: performance.now() });
    if (this.#posting < CONCURRENT_POSTS_MAX) void this.#work();
    return true;
  }

  stop(): void {
    this.#isStopped = true;
    this.#waiting.length = 0;
    for (const request of this.#requests) request.destroy();
  }

  /** Posts messages until the queue is empty. */
  async #work(): Promise<void> {
    this.#posting += 1;
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      // Drop messages older than an election timeout. Stale heartbeats from a deposed leader would delay an election.
      if (performance.now() - next.since > this.#context.dialTimeoutMs) this.#lose(next.m);
      else await this.#post(next.m);
    }
    this.#posting -= 1;
  }

  async #post(m: Message): Promise<void> {
    const url = this.#picker.pick();
    const startedAt = performance.now();
    const body = encodeMessage(m);
    try {
      await this.#request(url, m.type, body);
      this.#status.activate();
      if (m.type === MessageType.app) this.#followerStats?.succeeded(performance.now() - startedAt);
      this.#context.stats.counters(this.#peerId).sentBytes += body.length;
    } catch (error) {
      const reason = failureText(error);
      if (this.#isStopped) return;
      this.#picker.unreachable(url);
      this.#status.deactivate("write", "pipeline", reason);
      this.#lose(m);
    }
  }

  #lose(m: Message): void {
    if (m.type === MessageType.app) this.#followerStats?.failed();
    this.#context.stats.counters(this.#peerId).sentFailures += 1;
    this.#context.sink.reportUnreachable(m.to);
  }

  /** @throws unless the peer accepts the message. */
  async #request(url: DialTarget, type: MessageType, body: Uint8Array): Promise<void> {
    for (;;) {
      const outgoing = this.#begin(url, type, body.length);
      try {
        await this.#context.checkAccepted(await responseOf(outgoing.end(body)), this.#peerId);
        return;
      } catch (error) {
        outgoing.destroy();
        // The peer may have closed the idle connection. If it did receive the message, Raft ignores the duplicate.
        const isStale = outgoing.reusedSocket && codeOf(error) === "ECONNRESET";
        if (!isStale || this.#isStopped) throw error;
      } finally {
        this.#requests.delete(outgoing);
      }
    }
  }

  #begin(url: DialTarget, type: MessageType, length: number): ClientRequest {
    // A duplicate proposal would be applied twice. Proposals use a new connection, so they are never retried.
    const pool = type === MessageType.prop ? undefined : this.#context.pool;
    const headers = { "Content-Type": "application/protobuf", "Content-Length": String(length) };
    const outgoing = this.#context.request(url, "POST", "/raft", headers, { pool });
    this.#requests.add(outgoing);
    return outgoing;
  }
}
