/**
 * Holds back commit notices. A notice is an append without entries, which only tells a follower the new commit index.
 * The next append carries the commit index too, so waiting for it halves the number of messages when a client sends one
 * write after another. Pure: callers pass monotonic milliseconds.
 *
 * Raft tolerates delayed and lost messages, so this only affects how soon a follower applies an entry. A notice is held
 * only during a run of writes, and never for a follower that forwards writes or linearizable reads. Watches and other
 * reads on a follower may see the last write of a run up to `waitMs` later.
 */
import { type Message, MessageType } from "#raft/message.ts";

/** The bounds of `waitMs`. */
const WAIT_MS_MIN = 3;
const WAIT_MS_MAX = 50;
/** The mean commit time is a moving average over roughly this many commits. */
const COMMITS_AVERAGED = 8;
/** After a follower has forwarded a request, its notices are sent without delay for this long. */
const FORWARDING_MS = 1000;

export class CommitNotices {
  #held: Message | undefined = undefined;
  #noticedAt = Number.NEGATIVE_INFINITY;
  #forwardedAt = Number.NEGATIVE_INFINITY;
  /** Whether the last entries were sent soon after a notice, which indicates a run of writes. */
  #isInRun = false;
  /** When the last entries were sent. Undefined once a notice has followed them. */
  #appendedAt: number | undefined = undefined;
  #meanCommitMs = 0;

  /**
   * How long a notice may be held, which is also the longest pause within a run of writes. It follows the mean commit
   * time. With a fixed value, a busy machine would seem to end the run, and send twice the messages just when they cost
   * the most.
   */
  get waitMs(): number {
    return Math.max(WAIT_MS_MIN, Math.round(this.#meanCommitMs));
  }

  /** Call for each message from the follower. */
  onReceived({ type }: Message, now: number): void {
    if (type === MessageType.prop || type === MessageType.readIndex) this.#forwardedAt = now;
  }

  /**
   * Call for each message to the follower. Returns the messages to send now, in order. If `m` is held back, call
   * `release` after `waitMs`.
   */
  offer(m: Message, now: number): readonly Message[] {
    const held = this.release();
    const before = held === undefined || supersedes(m, held) ? [] : [held];
    if (m.type !== MessageType.app) return [...before, m];
    if (m.entries.length > 0) {
      this.#isInRun = now - this.#noticedAt <= this.waitMs;
      this.#appendedAt = now;
      return [...before, m];
    }
    if (this.#appendedAt !== undefined)
      this.#meanCommitMs +=
        (Math.min(now - this.#appendedAt, WAIT_MS_MAX) - this.#meanCommitMs) / COMMITS_AVERAGED;
    this.#appendedAt = undefined;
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
