/**
 * Decides whether an append without entries may wait for the next append, which carries a commit index as well. This
 * halves the messages for a client that sends one write after another. Pure: callers pass monotonic milliseconds.
 *
 * Raft tolerates delayed and lost messages, so this affects only how soon a follower applies an entry. A notice waits
 * only in a run of writes, and never for a follower that forwards writes or linearizable reads. Watches and other reads
 * on a follower may see the last write of a run that much later.
 */
import { type Message, MessageType } from "#raft/message.ts";

/** The longest wait of a notice, and the longest pause within a run of writes. */
export const NOTICE_WAIT_MS = 3;
/** Notices do not wait for this long after a follower has forwarded a request. */
const FORWARDING_MS = 1000;

export class CommitNotices {
  #held: Message | undefined = undefined;
  #noticedAt = Number.NEGATIVE_INFINITY;
  #forwardedAt = Number.NEGATIVE_INFINITY;
  /** Whether the last entries followed a notice closely. */
  #isInRun = false;

  /** Call for each message from the follower. */
  received({ type }: Message, now: number): void {
    if (type === MessageType.prop || type === MessageType.readIndex) this.#forwardedAt = now;
  }

  /** Call for each message to the follower. @returns The messages to send now, in order. If none, call `release` in time. */
  offer(m: Message, now: number): readonly Message[] {
    const held = this.release();
    const before = held === undefined || supersedes(m, held) ? [] : [held];
    if (m.type !== MessageType.app) return [...before, m];
    if (m.entries.length > 0) {
      this.#isInRun = now - this.#noticedAt <= NOTICE_WAIT_MS;
      return [...before, m];
    }
    this.#noticedAt = now;
    // Only the first notice after entries waits, so that a series of notices cannot postpone each other.
    const mayWait = this.#isInRun && now - this.#forwardedAt > FORWARDING_MS;
    this.#isInRun = false;
    if (!mayWait) return [...before, m];
    this.#held = m;
    return before;
  }

  /** Removes and returns the waiting notice. */
  release(): Message | undefined {
    const held = this.#held;
    this.#held = undefined;
    return held;
  }
}

/** Whether the follower learns everything from `m` that it would learn from the notice. */
function supersedes(m: Message, notice: Message): boolean {
  return (
    m.type === MessageType.app &&
    m.term === notice.term &&
    m.index === notice.index &&
    m.commit >= notice.commit
  );
}
