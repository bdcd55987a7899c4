/** A watch that resumes at the next revision after a lost connection. Source: etcd `client/v3/watch.go`. */

import { setTimeout as sleep } from "node:timers/promises";
import type { GrpcClient } from "#wire/client/grpc-client.ts";
import type { GrpcClientStream } from "#wire/client/grpc-client-stream.ts";
import { canReopen } from "#wire/client/retry-call.ts";
import {
  newWatchCreateRequest,
  newWatchRequest,
  newWatchResponse,
  Watch,
  type WatchCreateRequest,
  type WatchRequest,
  type WatchResponse,
} from "#wire/proto/gen/rpc.ts";
import { RPC_ERRORS, RpcError } from "#wire/proto/rpc-error.ts";
import { decoded } from "#wire/proto/wire.ts";

const RETRY_MS = 250;
/** Metadata that ends the watch when the member has no leader, so that the watch does not wait on stale data. */
const NEEDS_LEADER = { hasleader: "true" };

export class ResumingWatch {
  readonly #client: GrpcClient;
  readonly #request: Partial<WatchCreateRequest>;
  #stream: GrpcClientStream<WatchRequest, WatchResponse> | undefined;
  #wantsProgress = false;

  constructor(client: GrpcClient, request: Partial<WatchCreateRequest>) {
    this.#client = client;
    this.#request = request;
  }

  /**
   * Yields events and progress notifications. If the server ends the watch, the last one has `canceled`.
   * @throws RpcError
   */
  async *responses(): AsyncGenerator<WatchResponse, void, void> {
    let { startRevision = 0 } = this.#request;
    for (;;) {
      this.#stream = await this.#client.stream(Watch.Watch, { metadata: NEEDS_LEADER });
      try {
        const createRequest = newWatchCreateRequest({ ...this.#request, startRevision });
        this.#stream.write(newWatchRequest({ createRequest }));
        for await (const response of this.#stream) {
          const { created, canceled, events, header } = response;
          if (created && !canceled) {
            if (startRevision === 0) startRevision = (header?.revision ?? 0) + 1;
            if (this.#wantsProgress) this.requestProgress();
            continue;
          }
          yield response;
          if (canceled) return;
          const last = decoded(events.at(-1)?.kv)?.modRevision ?? header?.revision ?? 0;
          startRevision = Math.max(startRevision, last + 1);
        }
      } catch (error) {
        if (!canReopen(error)) throw error;
        if (error instanceof RpcError && error.message === RPC_ERRORS.noLeader.message) {
          yield newWatchResponse({ canceled: true, cancelReason: error.message });
          return;
        }
      }
      await sleep(RETRY_MS);
    }
  }

  requestProgress(): void {
    this.#wantsProgress = this.#stream === undefined;
    this.#stream?.write(newWatchRequest({ progressRequest: {} }));
  }
}

/** The reason why the server canceled a watch, in the wording of etcd's client. */
export function getCancelReason({ compactRevision, cancelReason }: WatchResponse): string {
  if (compactRevision !== 0) return RPC_ERRORS.compacted.message;
  return cancelReason === "" ? RPC_ERRORS.futureRevision.message : cancelReason;
}
