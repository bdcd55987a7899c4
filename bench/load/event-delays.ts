/** Watches keys whose values begin with the time of their write, and records how late each event arrives. */

import { setTimeout as delay } from "node:timers/promises";
import type { MessageInitShape } from "@bufbuild/protobuf";
import { decodeMessage, encodeMessage } from "#etcd-api/proto/codec.ts";
import {
  Watch,
  type WatchCreateRequestSchema,
  WatchRequestSchema,
  WatchResponseSchema,
} from "#etcd-api/proto/gen/rpc_pb.ts";
import { getMethodPath } from "#etcd-api/proto/rpc-method.ts";
import { EnvironmentError } from "#lib/errors.ts";
import type { GrpcConnection } from "./grpc-connection.ts";

const POLL_MS = 10;
const PATIENCE_MS = 60_000;

/**
 * Creates a value that begins with the time of its write.
 * @param writtenAt A time on the clock of `performance.now`.
 */
export function createTimedValue(writtenAt: number, bytes: number): Uint8Array {
  const value = Buffer.alloc(bytes, "quorate");
  value.writeDoubleBE(writtenAt);
  return value;
}

export class EventDelays {
  /** In milliseconds, in the order of arrival. */
  readonly delays: number[] = [];
  #uncreated = 0;
  #failure: string | undefined;

  /** Opens the watches on one stream. */
  watch(
    connection: GrpcConnection,
    watches: readonly MessageInitShape<typeof WatchCreateRequestSchema>[],
  ): void {
    const stream = connection.open(getMethodPath(Watch.method.watch), {
      onMessage: (message) => {
        const { created, canceled, cancelReason, events } = decodeMessage(WatchResponseSchema, message);
        if (canceled)
          this.#failure = `a watch was canceled: ${cancelReason || "it fell behind a compaction"}`;
        if (created) this.#uncreated--;
        for (const { kv } of events) {
          if (kv === undefined) continue;
          this.delays.push(performance.now() - new DataView(kv.value.buffer).getFloat64(kv.value.byteOffset));
        }
      },
      onEnd: (status, text) => (this.#failure = `a watch ended with status ${status}: ${text}`),
    });
    this.#uncreated += watches.length;
    for (const value of watches) {
      const request = encodeMessage(WatchRequestSchema, { requestUnion: { case: "createRequest", value } });
      connection.send(stream, request, false);
    }
  }

  /** Waits until all watches exist and `count` events have arrived. @throws EnvironmentError */
  async waitForEvents(count: number): Promise<void> {
    for (let waited = 0; this.#uncreated > 0 || this.delays.length < count; waited += POLL_MS) {
      if (waited > PATIENCE_MS)
        this.#failure ??= `only ${this.delays.length} of ${count} events arrived within ${PATIENCE_MS / 1000} s, and ${this.#uncreated} watches are still missing`;
      if (this.#failure !== undefined) throw new EnvironmentError("benchmark_failed", this.#failure);
      await delay(POLL_MS);
    }
  }
}
