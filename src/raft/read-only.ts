/**
 * Reads that wait for a quorum to confirm the leader (thesis 6.4). Pure.
 *
 * Reads are numbered on arrival. A heartbeat carries the newest number, and a response confirms all reads up to it. So
 * any number of reads share one round.
 */

import { encodeUint64 } from "#lib/bytes/bytes.ts";
import type { ConfState } from "./conf.ts";
import { type Message, NO_BYTES, type NodeId } from "./message.ts";
import { jointCommitted } from "./quorum.ts";

/** A waiting read, with the commit index at its arrival. */
export interface PendingRead {
  readonly request: Message;
  readonly index: number;
}

export class ReadOnly {
  readonly #acks = new Map<NodeId, number>();
  #waiting: PendingRead[] = [];
  /** The number of reads confirmed so far. The first waiting read has the next number. */
  #confirmed = 0;

  get length(): number {
    return this.#waiting.length;
  }

  add(index: number, request: Message): void {
    this.#waiting.push({ request, index });
  }

  /** Returns the heartbeat context that confirms all waiting reads. It is empty if no read waits. */
  heartbeatContext(): Uint8Array {
    if (this.#waiting.length === 0) return NO_BYTES;
    return encodeUint64(BigInt(this.#confirmed + this.#waiting.length));
  }

  /** Records that a member responded to a heartbeat with this context. A context in another format is ignored. */
  acknowledge(from: NodeId, context: Uint8Array): void {
    if (context.length !== 8) return;
    const view = new DataView(context.buffer, context.byteOffset, context.byteLength);
    const number = Number(view.getBigUint64(0));
    this.#acks.set(from, Math.max(this.#acks.get(from) ?? 0, number));
  }

  /** Removes and returns the reads that a quorum has confirmed, in order. */
  takeConfirmed(config: ConfState): readonly PendingRead[] {
    const reached = jointCommitted(config.voters, config.votersOutgoing, (id) => this.#acks.get(id));
    // Without voters, `reached` is Infinity.
    const count = Math.min(reached - this.#confirmed, this.#waiting.length);
    if (count <= 0) return [];
    this.#confirmed += count;
    return this.#waiting.splice(0, count);
  }

  /** Drops all reads when leadership is lost. Their senders must retry. */
  reset(): void {
    this.#acks.clear();
    this.#waiting = [];
    this.#confirmed = 0;
  }
}
