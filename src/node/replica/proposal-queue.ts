/**
 * Proposals on their way into the core, in the order in which they came. They wait here while there is no leader or
 * leadership is being handed over: then the core would drop them, and who asked would wait in vain. Pure.
 */
import type { ConfChangeV1 } from "../raft/conf.ts";
import { NO_BYTES, NONE } from "../raft/message.ts";
import type { RawNode } from "../raft/raw-node.ts";
import type { PendingRequests } from "./pending-requests.ts";

/** Bytes that go into the core at once; it takes or drops them together. At least one proposal does. */
const BATCH_BYTES_MAX = 2 ** 20;
/** In one turn: on its way to a leader more might be dropped (`src/node/peer/stream-writer.ts`). The others follow soon. */
const BATCHES_MAX = 16;

interface Waiting {
  readonly ticket: number;
  readonly data: Uint8Array;
  readonly change: ConfChangeV1 | undefined;
}

export class Proposals {
  #waiting: Waiting[] = [];
  /** The core has dropped some: they are tried again when `retry` says so, and not before. */
  #isHeld = false;

  addData(ticket: number, data: Uint8Array): void {
    this.#waiting.push({ ticket, data, change: undefined });
  }

  addChange(ticket: number, change: ConfChangeV1): void {
    this.#waiting.push({ ticket, data: NO_BYTES, change });
  }

  /** Whether the core has not taken it yet; it takes them in their order. */
  isWaiting(ticket: number): boolean {
    const [first] = this.#waiting;
    return first !== undefined && ticket >= first.ticket;
  }

  /** Something has changed: what was dropped may be taken now. */
  retry(): void {
    this.#isHeld = false;
  }

  /** Gives the core what waits, but for requests that are pending no longer. */
  flush(core: RawNode, pending: PendingRequests): void {
    if (this.#waiting.length === 0 || this.#isHeld || core.raft.leader === NONE) return;
    const waiting = this.#waiting;
    let at = 0;
    for (let count = 0; count < BATCHES_MAX && at < waiting.length && !this.#isHeld; count += 1) {
      const next = this.#takeBatch(core, pending, at);
      if (next === undefined) this.#isHeld = true;
      else at = next;
    }
    this.#waiting = at === waiting.length ? [] : waiting.slice(at);
  }

  /** Forgets requests that are pending no longer: nobody waits for what becomes of them. */
  prune(pending: PendingRequests): void {
    if (this.#waiting.length > 0) this.#waiting = this.#waiting.filter(({ ticket }) => pending.has(ticket));
  }

  /** @returns The place after the batch that begins at `from`; undefined if the core did not take it. */
  #takeBatch(core: RawNode, pending: PendingRequests, from: number): number | undefined {
    const batch: Uint8Array[] = [];
    let bytes = 0;
    let at = from;
    for (; at < this.#waiting.length; at += 1) {
      const each = this.#waiting[at];
      if (each === undefined || !pending.has(each.ticket)) continue;
      if (each.change !== undefined) {
        if (batch.length > 0) break;
        return core.proposeConfChange(each.change) === "accepted" ? at + 1 : undefined;
      }
      if (batch.length > 0 && bytes + each.data.length > BATCH_BYTES_MAX) break;
      batch.push(each.data);
      bytes += each.data.length;
    }
    if (batch.length === 0) return at;
    return core.propose(batch) === "accepted" ? at : undefined;
  }
}
