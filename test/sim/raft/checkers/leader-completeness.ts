/** Leader completeness (paper, figure 3): what is committed is in the log of every leader of a later term. */
import { COMPACTED } from "#raft/storage.ts";
import { Violation } from "#test/sim/violation.ts";
import type { Member } from "../member.ts";
import type { Checker, GroupView } from "./checker.ts";

export class LeaderCompleteness implements Checker {
  readonly name = "leader-completeness";
  readonly #view: GroupView;

  constructor(view: GroupView) {
    this.#view = view;
  }

  onElected(leader: Member): void {
    this.#compare(leader, leader.raft.log.firstIndex());
  }

  /** Leaders of later terms must have had the newly committed entries when they were elected. */
  onCommit(member: Member, from: number): void {
    for (const other of this.#view.members) {
      if (
        other !== member &&
        other.isUp &&
        other.raft.role === "leader" &&
        other.raft.term > member.raft.term
      ) {
        this.#compare(other, Math.max(from + 1, other.raft.log.firstIndex()));
      }
    }
  }

  #compare(leader: Member, first: number): void {
    const { history } = this.#view;
    const { term, log } = leader.raft;
    for (let index = first; index <= history.commit; index++) {
      const entry = history.entryAt(index);
      if (entry === undefined || history.isCommittedAfter(index, term)) continue;
      const own = log.term(index);
      if (own === entry.term || own === COMPACTED) continue;
      throw new Violation(
        this.name,
        `${leader.id} leads term ${term} with ${own} at ${index}, where an entry of term ${entry.term} is committed`,
      );
    }
  }
}
