/**
 * Queues proposals for the Raft core, in order. They wait here while there is no leader or leadership is being
 * transferred, because the core would drop them. Pure.
 */
import type { ConfChangeV1 } from "#raft/conf.ts";
import { NO_BYTES, NONE } from "#raft/message.ts";
import type { RawNode } from "#raft/raw-node.ts";
import type { PendingRequests } from "./pending-requests.ts";

/** The core accepts or drops a batch as a whole. A batch holds at least one proposal. */
const BATCH_BYTES_MAX = 2 ** 20;
/**
 * The most batches per turn. With more, the transport might drop some on the way to the leader
 * (`src/node/peer/streams/stream-writer.ts`).
 */
const BATCHES_MAX = 16;

interface QueuedProposal {
  readonly ticket: number;
  readonly data: Uint8Array;
  readonly change: ConfChangeV1 | undefined;
}

export class ProposalQueue {
  #waiting: QueuedProposal[] = [];
  /** Set when the core drops a batch. Nothing is proposed until `retry`. */
  #isHeld = false;

  addData(ticket: number, data: Uint8Array): void {
    this.#waiting.push({ ticket, data, change: undefined });
  }

  addChange(ticket: number, change: ConfChangeV1): void {
    this.#waiting.push({ ticket, data: NO_BYTES, change });
  }

  /** Whether the proposal is still queued. Tickets leave the queue in ascending order. */
  isWaiting(ticket: number): boolean {
    const [first] = this.#waiting;
    return first !== undefined && ticket >= first.ticket;
  }

  /** Call when the core may accept proposals again. */
  retry(): void {
    this.#isHeld = false;
  }

  /** Passes queued proposals to the core, except those that are no longer pending. */
  flush(core: RawNode, pending: PendingRequests): void {
    if (this.#waiting.length === 0 || this.#isHeld || core.raft.leader === NONE) return;
    const waiting = this.#waiting;
    let at = 0;
    for (let count = 0; count < BATCHES_MAX && at < waiting.length && !this.#isHeld; count += 1) {
      const next = this.#proposeBatch(core, pending, at);
      if (next === undefined) this.#isHeld = true;
      else at = next;
    }
    this.#waiting = at === waiting.length ? [] : waiting.slice(at);
  }

  /** Drops proposals that are no longer pending. */
  prune(pending: PendingRequests): void {
    if (this.#waiting.length > 0) this.#waiting = this.#waiting.filter(({ ticket }) => pending.has(ticket));
  }

  /** Proposes the batch that starts at `from`. Returns the position after it, or undefined if the core dropped it. */
  #proposeBatch(core: RawNode, pending: PendingRequests, from: number): number | undefined {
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
