/**
 * A stored vote is never replaced by another vote in the same term, and a stored term is never replaced by an earlier
 * term (paper, 5.2).
 */
import type { HardState } from "#raft/message.ts";
import { Violation } from "#test/sim/violation.ts";
import type { Member } from "../member.ts";
import type { Checker } from "./checker.ts";

export class OneVotePerTerm implements Checker {
  readonly name = "one-vote-per-term";
  readonly #states = new Map<bigint, HardState>();

  onPersisted(member: Member, state: HardState): void {
    const before = this.#states.get(member.id);
    this.#states.set(member.id, state);
    if (before === undefined) return;
    if (state.term < before.term) {
      throw new Violation(this.name, `${member.id} stored term ${state.term} after ${before.term}`);
    }
    if (state.term === before.term && before.vote !== 0n && state.vote !== before.vote) {
      throw new Violation(
        this.name,
        `${member.id} stored a vote for ${state.vote} in term ${state.term}, after one for ${before.vote}`,
      );
    }
  }
}
