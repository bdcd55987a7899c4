/**
 * Batches linearizable reads (ReadIndex, thesis 6.4). Reads that arrive during one round share the next round. Pure.
 * Source: etcd `server/etcdserver/v3_server.go` (linearizableReadLoop).
 */

import { encodeUint64 } from "#lib/bytes/bytes.ts";
import { NONE } from "#raft/message.ts";
import type { ReadState } from "#raft/raft.ts";
import type { RawNode } from "#raft/raw-node.ts";
import type { RequestIds } from "./request-ids.ts";

/** A round is retried after this time, because messages can be lost. */
const RETRY_MS = 500;

const CONTEXT_BYTES = 8;

interface Round {
  /** Matches the response to the round. Unique in the cluster. */
  readonly id: bigint;
  readonly tickets: readonly number[];
  /** The time of the last attempt. Undefined until a leader is known. */
  readonly sentAt: number | undefined;
}

export class LinearizableReads {
  #waiting: number[] = [];
  #round: Round | undefined = undefined;
  #confirmed: { readonly index: number; readonly tickets: readonly number[] }[] = [];

  add(ticket: number): void {
    this.#waiting.push(ticket);
  }

  /** Starts a round for the waiting reads, or retries the current round if it is overdue. */
  flush(core: RawNode, now: number, ids: RequestIds): void {
    if (this.#round === undefined) {
      if (this.#waiting.length === 0) return;
      this.#round = { id: ids.toFullId(ids.next()), tickets: this.#waiting, sentAt: undefined };
      this.#waiting = [];
    }
    const { id, sentAt } = this.#round;
    if (core.raft.leader === NONE || (sentAt !== undefined && now - sentAt < RETRY_MS)) return;
    this.#round = { ...this.#round, sentAt: now };
    core.readIndex(encodeUint64(id));
  }

  /** Abandons the current round after a leader change. Returns its tickets, which the caller must fail. */
  abandonRound(): readonly number[] {
    const round = this.#round;
    this.#round = undefined;
    return round?.tickets ?? [];
  }

  /** Records the index that the current round must wait for. */
  confirm({ index, context }: ReadState): void {
    const round = this.#round;
    if (round === undefined || decodeReadContext(context) !== round.id) return;
    this.#round = undefined;
    this.#confirmed.push({ index, tickets: round.tickets });
  }

  /** Removes and returns the tickets whose index is applied. */
  takeReadable(applied: number): readonly number[] {
    if (this.#confirmed.length === 0) return [];
    const readable = this.#confirmed.filter(({ index }) => index <= applied);
    this.#confirmed = this.#confirmed.filter(({ index }) => index > applied);
    return readable.flatMap(({ tickets }) => tickets);
  }

  /** Drops reads that have timed out. */
  prune(isPending: (ticket: number) => boolean): void {
    if (this.#waiting.length > 0) this.#waiting = this.#waiting.filter(isPending);
    if (this.#round !== undefined) {
      this.#round = { ...this.#round, tickets: this.#round.tickets.filter(isPending) };
    }
  }
}

/** Returns the round's id, or undefined if the context is malformed. */
function decodeReadContext(context: Uint8Array): bigint | undefined {
  if (context.length !== CONTEXT_BYTES) return undefined;
  return new DataView(context.buffer, context.byteOffset).getBigUint64(0);
}
