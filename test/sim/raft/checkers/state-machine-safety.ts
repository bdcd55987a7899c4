/**
 * State machine safety (paper, figure 3): all members commit and apply the same entries, once and in order, even across
 * snapshots.
 */
import type { Entry, Snapshot } from "#raft/message.ts";
import { Violation } from "#test/sim/violation.ts";
import { isSameMembership } from "../config-model.ts";
import { isSameEntry } from "../history.ts";
import type { Member } from "../member.ts";
import type { Checker, GroupView } from "./checker.ts";

export class StateMachineSafety implements Checker {
  readonly name = "state-machine-safety";
  readonly #view: GroupView;

  constructor(view: GroupView) {
    this.#view = view;
  }

  onCommit(member: Member, from: number): void {
    const { history } = this.#view;
    const { log } = member.raft;
    const first = Math.max(from + 1, log.firstIndex());
    if (first > log.committed) return;
    const entries = log.slice(first, log.committed + 1, Infinity);
    if (typeof entries === "string")
      throw new Violation(this.name, `${member.id} cannot read what it commits`);
    for (const entry of entries) {
      const known = history.entryAt(entry.index);
      if (known === undefined) history.commitEntry(entry, member.raft.term);
      else if (!isSameEntry(known, entry)) {
        throw new Violation(
          this.name,
          `${member.id} commits an entry of term ${entry.term} at ${entry.index}, another one of term ${known.term}`,
        );
      }
    }
  }

  onApply(member: Member, entry: Entry): void {
    const { history } = this.#view;
    const { state, membership } = member.machine;
    const known = history.stateAt(entry.index);
    if (known === undefined) {
      history.apply(entry.index, state, membership);
      return;
    }
    const changed = history.membershipAt(entry.index);
    if (known !== state || changed === undefined || !isSameMembership(changed, membership)) {
      throw new Violation(this.name, `${member.id} is in another state after ${entry.index} than others`);
    }
  }

  onRestore(member: Member, snapshot: Snapshot): void {
    const { history } = this.#view;
    const { state, membership } = member.machine;
    const known = history.membershipAt(snapshot.index);
    if (
      history.stateAt(snapshot.index) !== state ||
      known === undefined ||
      !isSameMembership(known, membership)
    ) {
      throw new Violation(
        this.name,
        `${member.id} took a snapshot of ${snapshot.index} that is not what others had`,
      );
    }
  }
}
