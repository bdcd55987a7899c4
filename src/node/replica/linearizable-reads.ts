/**
 * Reads that see all that was committed when they were asked for (ReadIndex, thesis 6.4). All that come while one
 * question is out share the next one. Pure. Source: etcd `server/etcdserver/v3_server.go` (linearizableReadLoop).
 */
import { NONE } from "../raft/message.ts";
import type { ReadState } from "../raft/raft.ts";
import type { RawNode } from "../raft/raw-node.ts";
import type { RequestIds } from "./request-ids.ts";

/** A question is asked again after this time: there may be no leader yet, and messages get lost. */
const RETRY_MS = 500;

const CONTEXT_BYTES = 8;

interface Question {
  /** What the answer is known by, unique among all members. */
  readonly id: bigint;
  readonly tickets: readonly number[];
  /** The last time; undefined: there was no leader to ask. */
  readonly askedAt: number | undefined;
}

export class LinearizableReads {
  #waiting: number[] = [];
  #asked: Question | undefined = undefined;
  #confirmed: { readonly index: number; readonly tickets: readonly number[] }[] = [];

  add(ticket: number): void {
    this.#waiting.push(ticket);
  }

  /** Asks the leader for those that wait, unless a question is out that may still be answered. */
  ask(core: RawNode, now: number, ids: RequestIds): void {
    if (this.#asked === undefined) {
      if (this.#waiting.length === 0) return;
      this.#asked = { id: ids.idOf(ids.next()), tickets: this.#waiting, askedAt: undefined };
      this.#waiting = [];
    }
    const { id, askedAt } = this.#asked;
    if (core.raft.leader === NONE || (askedAt !== undefined && now - askedAt < RETRY_MS)) return;
    this.#asked = { ...this.#asked, askedAt: now };
    core.readIndex(contextOf(id));
  }

  /** There is another leader. @returns those who had a question out: they have to ask anew. */
  leaderChanged(): readonly number[] {
    const asked = this.#asked;
    this.#asked = undefined;
    return asked?.tickets ?? [];
  }

  /** The leader says from which index on it is safe to read. */
  confirm({ index, context }: ReadState): void {
    const asked = this.#asked;
    if (asked === undefined || idIn(context) !== asked.id) return;
    this.#asked = undefined;
    this.#confirmed.push({ index, tickets: asked.tickets });
  }

  /** Those that may be answered from a tree that has `applied`. */
  takeReadable(applied: number): readonly number[] {
    if (this.#confirmed.length === 0) return [];
    const readable = this.#confirmed.filter(({ index }) => index <= applied);
    this.#confirmed = this.#confirmed.filter(({ index }) => index > applied);
    return readable.flatMap(({ tickets }) => tickets);
  }

  /** Forgets those that nobody waits for. */
  prune(isPending: (ticket: number) => boolean): void {
    if (this.#waiting.length > 0) this.#waiting = this.#waiting.filter(isPending);
    if (this.#asked !== undefined) {
      this.#asked = { ...this.#asked, tickets: this.#asked.tickets.filter(isPending) };
    }
  }
}

function contextOf(id: bigint): Uint8Array {
  const bytes = new Uint8Array(CONTEXT_BYTES);
  new DataView(bytes.buffer).setBigUint64(0, id);
  return bytes;
}

/** Undefined for a context that is not one of ours: of an earlier life, or another member's mistake. */
function idIn(context: Uint8Array): bigint | undefined {
  if (context.length !== CONTEXT_BYTES) return undefined;
  return new DataView(context.buffer, context.byteOffset).getBigUint64(0);
}
