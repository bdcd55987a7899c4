/** A watch that resumes at the next revision after a lost connection. Source: etcd `client/v3/watch.go`. */

import { setTimeout as sleep } from "node:timers/promises";
import { create, type Message } from "@bufbuild/protobuf";
import type { GrpcClient } from "#etcd-api/client/grpc-client.ts";
import type { GrpcClientStream } from "#etcd-api/client/grpc-client-stream.ts";
import { canReopen } from "#etcd-api/client/retry-call.ts";
import {
  Watch,
  type WatchCreateRequest,
  type WatchRequestSchema,
  type WatchResponse,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { RPC_ERRORS, RpcError } from "#etcd-api/proto/rpc-error.ts";

const RETRY_MS = 250;
/** Metadata that ends the watch when the member has no leader, so that the watch does not wait on stale data. */
const NEEDS_LEADER = { hasleader: "true" };

type WatchFields = Partial<Omit<WatchCreateRequest, keyof Message>>;

export class ResumingWatch {
  readonly #client: GrpcClient;
  readonly #request: WatchFields;
  #stream: GrpcClientStream<typeof WatchRequestSchema, typeof WatchResponseSchema> | undefined;
  #wantsProgress = false;

  constructor(client: GrpcClient, request: WatchFields) {
    this.#client = client;
    this.#request = request;
  }

  /**
   * Yields events and progress notifications. If the server ends the watch, the last one has `canceled`.
   * @throws RpcError
   */
  async *responses(): AsyncGenerator<WatchResponse, void, void> {
    let { startRevision = 0n } = this.#request;
    for (;;) {
      this.#stream = await this.#client.stream(Watch.method.watch, { metadata: NEEDS_LEADER });
      try {
        const value = { ...this.#request, startRevision };
        this.#stream.write({ requestUnion: { case: "createRequest", value } });
        for await (const response of this.#stream) {
          const { created, canceled, events, header } = response;
          if (created && !canceled) {
            if (startRevision === 0n) startRevision = (header?.revision ?? 0n) + 1n;
            if (this.#wantsProgress) this.requestProgress();
            continue;
          }
          yield response;
          if (canceled) return;
          const last = events.at(-1)?.kv?.modRevision ?? header?.revision ?? 0n;
          if (last >= startRevision) startRevision = last + 1n;
        }
      } catch (error) {
        if (!canReopen(error)) throw error;
        if (error instanceof RpcError && error.message === RPC_ERRORS.noLeader.message) {
          yield create(WatchResponseSchema, { canceled: true, cancelReason: error.message });
          return;
        }
      }
      await sleep(RETRY_MS);
    }
  }

  requestProgress(): void {
    this.#wantsProgress = this.#stream === undefined;
    this.#stream?.write({ requestUnion: { case: "progressRequest", value: {} } });
  }
}

/** The reason why the server canceled a watch, in the wording of etcd's client. */
export function getCancelReason({ compactRevision, cancelReason }: WatchResponse): string {
  if (compactRevision !== 0n) return RPC_ERRORS.compacted.message;
  return cancelReason === "" ? RPC_ERRORS.futureRevision.message : cancelReason;
}
