/**
 * Replaces a leader that keeps rejecting a change as unhealthy although every voter answers. etcd marks a peer as
 * inactive when a request to its former address fails, even if the streams to its new address are open by then.
 * Only a new stream clears that mark. Source: etcd `server/etcdserver/api/rafthttp/pipeline.go`. Pure.
 */
import { hasCode } from "#lib/errors.ts";

/** etcd rejects changes for 5 seconds after a peer has connected. */
const STUCK_AFTER_MS = 8000;

/** The cluster at the time of a change. */
export interface Leadership {
  /** The member that receives the change request. */
  readonly leaderId: string | undefined;
  readonly voters: readonly string[];
  readonly answering: ReadonlySet<string>;
  /** A voter that must not become the leader. */
  readonly leavingId: string | undefined;
  /** Moves the leadership. A failure is ignored, because the next rejection tries again. */
  moveTo(id: string): Promise<unknown>;
}

export class StuckLeader {
  readonly #now: () => number;
  /**
   * The leaders that have kept rejecting the change. Once all voters are in here, the cause must be something else,
   * such as a partition.
   */
  readonly #stuck = new Set<string | undefined>();
  /** When the current series of rejections began. A new leader or a change of voters restarts the wait. */
  #rejected: { readonly situation: string; readonly sinceMs: number } | undefined;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** Passes on the result or the error of `change`, and moves the leadership if the leader seems stuck. */
  async watch<T>(change: Promise<T>, leadership: Leadership): Promise<T> {
    const { leaderId, voters, answering, leavingId } = leadership;
    const situation = `${leaderId} ${voters.toSorted().join()}`;
    const sinceMs = this.#rejected?.situation === situation ? this.#rejected.sinceMs : this.#now();
    this.#rejected = undefined;
    try {
      return await change;
    } catch (error) {
      if (!hasCode(error, "unhealthy") || !voters.every((id) => answering.has(id))) throw error;
      this.#rejected = { situation, sinceMs };
      if (this.#now() - sinceMs < STUCK_AFTER_MS) throw error;
      this.#stuck.add(leaderId);
      const successor = voters.find((id) => !this.#stuck.has(id) && id !== leavingId);
      if (successor !== undefined) await leadership.moveTo(successor).catch(() => undefined);
      throw error;
    }
  }
}
