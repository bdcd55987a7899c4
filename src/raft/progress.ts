import { assert } from "#lib/assert.ts";
import { Inflights } from "./inflights.ts";

/**
 * How the leader replicates to a member:
 * - `probe`: one append at a time, until the member's last index is known.
 * - `replicate`: pipelined appends, limited by the window.
 * - `snapshot`: no appends until the snapshot has arrived or failed.
 */
export type ProgressState = "probe" | "replicate" | "snapshot";

const STATE_NAMES = { probe: "StateProbe", replicate: "StateReplicate", snapshot: "StateSnapshot" } as const;

/** The leader's view of one member: nextIndex and matchIndex (paper, figure 2), and flow control. */
export class Progress {
  readonly id: bigint;
  isLearner: boolean;

  /** The member's log is known to match the leader's up to this index. Invariant: match < next. */
  match = 0;
  /**
   * The next index to send. Entries between `match` and `next` are in flight. In the `snapshot` state, it is
   * `pendingSnapshot + 1`.
   */
  next: number;
  /** The highest commit index in flight to the member. It decreases if appends are lost. */
  sentCommit = 0;
  state: ProgressState = "probe";
  /** The index of the snapshot being sent, or 0 outside the `snapshot` state. */
  pendingSnapshot = 0;
  /** Whether the member has responded since the last quorum check (thesis §6.2). */
  recentActive = false;
  /** Set while a probe is in flight or the window is full. A heartbeat response clears it. */
  flowPaused = false;
  readonly inflights: Inflights;

  constructor(id: bigint, next: number, isLearner: boolean, inflights: Inflights) {
    assert(next >= 1, () => `progress of ${id} starts with next ${next}, which must be at least 1`);
    this.id = id;
    this.next = next;
    this.isLearner = isLearner;
    this.inflights = inflights;
  }

  /** Resets the progress for a new term, and probes from `next`. */
  restart(next: number): void {
    this.#enter("probe");
    this.match = 0;
    this.next = next;
    this.sentCommit = 0;
    this.recentActive = false;
  }

  /** Probes from after the match index, or from after the pending snapshot. */
  becomeProbe(): void {
    const from = this.state === "snapshot" ? Math.max(this.match, this.pendingSnapshot) : this.match;
    this.#enter("probe");
    this.next = from + 1;
    this.#withdrawCommit();
  }

  /** Starts pipelining after the match index. */
  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  /** Waits for the snapshot at `index`, which is about to be sent. */
  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.sentCommit = index;
  }

  /** Records an append that starts at `next`. Must not be called in the `snapshot` state. */
  recordSentEntries(entries: number, bytes: number): void {
    if (this.state === "replicate") {
      if (entries > 0) {
        this.next += entries;
        this.inflights.add(this.next - 1, bytes);
      }
      this.flowPaused = this.inflights.isFull();
      return;
    }
    assert(this.state === "probe", () => `append sent to ${this.id} in ${this.describe()}`);
    if (entries > 0) this.flowPaused = true;
  }

  /** Whether sending the commit index `index` could advance the member beyond the one already in flight. */
  canBumpCommit(index: number): boolean {
    return index > this.sentCommit && this.sentCommit < this.next - 1;
  }

  recordSentCommit(index: number): void {
    this.sentCommit = index;
  }

  /** Records an acknowledgement of `index`. Returns false if it is stale and was ignored. */
  acknowledge(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.flowPaused = false;
    return true;
  }

  /**
   * Records that the member rejected the append after `rejected`, and that its log may match up to `hint`.
   * @returns False if the rejection is stale and was ignored.
   */
  reject(rejected: number, hint: number): boolean {
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      // Ignore the hint, because earlier appends may still be acknowledged.
      this.next = this.match + 1;
      this.#withdrawCommit();
      return true;
    }
    if (rejected !== this.next - 1) return false;
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    this.#withdrawCommit();
    this.flowPaused = false;
    return true;
  }

  isPaused(): boolean {
    return this.state === "snapshot" || this.flowPaused;
  }

  /** Formats the progress for logs and test scripts: `StateReplicate match=11 next=14 inflight=2`. */
  describe(): string {
    let text = `${STATE_NAMES[this.state]} match=${this.match} next=${this.next}`;
    if (this.isLearner) text += " learner";
    if (this.isPaused()) text += " paused";
    if (this.pendingSnapshot > 0) text += ` pendingSnap=${this.pendingSnapshot}`;
    if (!this.recentActive) text += " inactive";
    if (this.inflights.count > 0) {
      text += ` inflight=${this.inflights.count}${this.inflights.isFull() ? "[full]" : ""}`;
    }
    return text;
  }

  #enter(state: ProgressState): void {
    this.flowPaused = false;
    this.pendingSnapshot = 0;
    this.state = state;
    this.inflights.reset();
  }

  /** Appends from `next` on are presumed lost, along with the commit index that they carried. */
  #withdrawCommit(): void {
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
  }
}
