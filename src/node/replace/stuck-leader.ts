/**
 * Replaces a leader that keeps rejecting a change as unhealthy although every voter answers. etcd marks a peer as
 * inactive when a request to its former address fails, even if the streams to its new address are open by then.
 * Only a new stream clears that mark. Source: etcd `server/etcdserver/api/rafthttp/pipeline.go`. Pure.
 */
import { hasCode } from "#lib/errors.ts";

/** etcd rejects changes for 5 seconds after a peer has connected. */
const PATIENCE_MS = 8000;
/** If the next leaders reject the change as well, the cause is another one, such as a partition. */
const MOVES_MAX = 2;

export class StuckLeader {
  readonly #now: () => number;
  #sinceMs: number | undefined;
  #moves = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** @param moveLeader Undefined unless every voter has answered. Its failure is ignored. @returns or throws as `change`. */
  async watch<T>(change: Promise<T>, moveLeader: (() => Promise<unknown>) | undefined): Promise<T> {
    const sinceMs = this.#sinceMs ?? this.#now();
    this.#sinceMs = undefined;
    try {
      return await change;
    } catch (error) {
      if (!hasCode(error, "unhealthy") || moveLeader === undefined) throw error;
      if (this.#now() - sinceMs < PATIENCE_MS) this.#sinceMs = sinceMs;
      else if (this.#moves++ < MOVES_MAX) await moveLeader().catch(() => undefined);
      throw error;
    }
  }
}
