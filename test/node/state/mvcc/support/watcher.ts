/** A client stream that records the events of its watches as short lines. */
import { latin1Of } from "#lib/bytes/latin1.ts";
import type { Watch, WatchBatch, WatchReceiver } from "#node/state/mvcc/watch-hub.ts";
import type { Event, KeyValue } from "#wire/proto/gen/kv.ts";
import { decodeWatchResponse } from "#wire/proto/gen/rpc.ts";
import { decoded } from "#wire/proto/wire.ts";

export interface Told {
  readonly watch: Watch;
  readonly revision: number;
  readonly lines: readonly string[];
}

/** Formats an event as `put a=x @3 v2` or `delete a @4`, followed by ` was x @2` if it has a previous value. */
export function eventLine(type: "put" | "delete", kv: KeyValue, prevKv: KeyValue | undefined): string {
  const text =
    type === "put" ? `=${latin1Of(kv.value)} @${kv.modRevision} v${kv.version}` : ` @${kv.modRevision}`;
  const before = prevKv === undefined ? "" : ` was ${latin1Of(prevKv.value)} @${prevKv.modRevision}`;
  return `${type} ${latin1Of(kv.key)}${text}${before}`;
}

function lineOf(event: Event): string {
  const kv = decoded(event.kv);
  if (kv === undefined) throw new Error("an event is about nothing");
  return eventLine(event.type === 0 ? "put" : "delete", kv, decoded(event.prevKv));
}

export class Watcher implements WatchReceiver {
  isReady = true;
  readonly told: Told[] = [];
  readonly compactedAt: Map<Watch, number> = new Map();
  /** Called with each batch, before it is recorded. */
  onEvents: ((watch: Watch, batch: WatchBatch) => void) | undefined;

  events(watch: Watch, batch: WatchBatch): void {
    if (!this.isReady) throw new Error("told while it takes nothing");
    this.onEvents?.(watch, batch);
    const { events } = decodeWatchResponse(batch.fields);
    this.told.push({ watch, revision: batch.revision, lines: events.map(lineOf) });
  }

  compacted(watch: Watch, compactRevision: number): void {
    this.compactedAt.set(watch, compactRevision);
  }

  linesOf(watch: Watch): readonly string[] {
    return this.told.filter((told) => told.watch === watch).flatMap(({ lines }) => lines);
  }
}
