/** A client stream that records the events of its watches as short lines. */

import { decodeMessage } from "#etcd-api/proto/codec.ts";
import type { Event, KeyValue } from "#etcd-api/proto/gen/kv_pb.ts";
import { WatchResponseSchema } from "#etcd-api/proto/gen/rpc_pb.ts";
import type { Watch, WatchBatch, WatchReceiver } from "#etcd-core/state/mvcc/watch-hub.ts";
import { decodeLatin1 } from "#lib/bytes/latin1.ts";

export interface ReceivedBatch {
  readonly watch: Watch;
  readonly revision: number;
  readonly lines: readonly string[];
}

/** Formats an event as `put a=x @3 v2` or `delete a @4`, followed by ` was x @2` if it has a previous value. */
export function formatEventLine(type: "put" | "delete", kv: KeyValue, prevKv: KeyValue | undefined): string {
  const text =
    type === "put" ? `=${decodeLatin1(kv.value)} @${kv.modRevision} v${kv.version}` : ` @${kv.modRevision}`;
  const before = prevKv === undefined ? "" : ` was ${decodeLatin1(prevKv.value)} @${prevKv.modRevision}`;
  return `${type} ${decodeLatin1(kv.key)}${text}${before}`;
}

function formatEvent({ type, kv, prevKv }: Event): string {
  if (kv === undefined) throw new Error("an event is about nothing");
  return formatEventLine(type === 0 ? "put" : "delete", kv, prevKv);
}

export class Watcher implements WatchReceiver {
  isReady = true;
  readonly received: ReceivedBatch[] = [];
  readonly compactedAt: Map<Watch, number> = new Map();
  /** Called with each batch, before it is recorded. */
  onBatch: ((watch: Watch, batch: WatchBatch) => void) | undefined;

  onEvents(watch: Watch, batch: WatchBatch): void {
    if (!this.isReady) throw new Error("got events although it is not ready");
    this.onBatch?.(watch, batch);
    const { events } = decodeMessage(WatchResponseSchema, batch.encodeAfter([]));
    this.received.push({ watch, revision: batch.revision, lines: events.map(formatEvent) });
  }

  onCompacted(watch: Watch, compactRevision: number): void {
    this.compactedAt.set(watch, compactRevision);
  }

  getLines(watch: Watch): readonly string[] {
    return this.received.filter((recorded) => recorded.watch === watch).flatMap(({ lines }) => lines);
  }
}
