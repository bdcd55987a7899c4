/**
 * Tracks open streams and ends them when the server stops. Streams that require a leader (metadata `hasleader`) also
 * end after a period without one. Source: etcd `server/etcdserver/api/v3rpc/interceptor.go` (monitorLeader).
 */
import { RPC_ERRORS, type RpcError } from "#etcd-api/proto/rpc-error.ts";
import type { V3Node } from "./v3-node.ts";

/**
 * How many election timeouts may pass without a leader before streams are ended. Reconnecting costs more than a short
 * wait.
 */
const LEADERLESS_MAX = 3;

export interface OpenStream {
  /** Ends the stream. `OpenStreams` calls it at most once. */
  fail(error: RpcError): void;
}

export class OpenStreams {
  readonly #node: Pick<V3Node, "leader">;
  readonly #timer: NodeJS.Timeout;
  /** Maps each stream to whether it requires a leader. */
  readonly #streams = new Map<OpenStream, boolean>();
  #leaderless = 0;
  #isClosed = false;

  constructor(node: Pick<V3Node, "leader" | "electionTimeoutMs">) {
    this.#node = node;
    this.#timer = setInterval(() => this.#checkLeader(), node.electionTimeoutMs);
    this.#timer.unref();
  }

  /** Tracks a stream, or ends it at once if `close` has been called. */
  add(stream: OpenStream, needsLeader: boolean): void {
    if (this.#isClosed) stream.fail(RPC_ERRORS.stopped);
    else this.#streams.set(stream, needsLeader);
  }

  delete(stream: OpenStream): void {
    this.#streams.delete(stream);
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#failAll(RPC_ERRORS.stopped, false);
  }

  #checkLeader(): void {
    this.#leaderless = this.#node.leader === 0n ? this.#leaderless + 1 : 0;
    if (this.#leaderless >= LEADERLESS_MAX) this.#failAll(RPC_ERRORS.noLeader, true);
  }

  #failAll(error: RpcError, onlyLeaders: boolean): void {
    for (const [stream, needsLeader] of this.#streams) {
      if (onlyLeaders && !needsLeader) continue;
      this.#streams.delete(stream);
      stream.fail(error);
    }
  }
}
