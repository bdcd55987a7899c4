/** An acknowledged proposal is already on a majority of disks, and ends up in every state machine. */

import { Violation } from "#test/sim/violation.ts";
import type { Member } from "../member.ts";
import { readProposalNumber } from "../payload.ts";
import type { Checker, GroupView } from "./checker.ts";

export class AckedIsDurable implements Checker {
  readonly name = "acked-is-durable";
  readonly #view: GroupView;
  readonly #acked = new Map<number, number>();

  constructor(view: GroupView) {
    this.#view = view;
  }

  onAcknowledged(proposal: number, index: number): void {
    const entry = this.#view.history.entryAt(index);
    if (entry === undefined || readProposalNumber(entry) !== proposal) {
      throw new Violation(
        this.name,
        `proposal ${proposal} was acknowledged at ${index}, and is not committed there`,
      );
    }
    this.#acked.set(proposal, index);
  }

  onElected(leader: Member): void {
    const last = leader.raft.log.lastIndex();
    for (const [proposal, index] of this.#acked) {
      // Late votes can elect a leader for a term that is already over.
      const isOver = this.#view.history.isCommittedAfter(index, leader.raft.term);
      if (index > last && !isOver) {
        throw new Violation(
          this.name,
          `${leader.id} leads term ${leader.raft.term} with a log that ends at ${last}: proposal ${proposal}, ` +
            `acknowledged at ${index}, is lost`,
        );
      }
    }
  }

  onSettled(group: readonly Member[]): void {
    const { history } = this.#view;
    for (const [proposal, index] of this.#acked) {
      const entry = history.entryAt(index);
      for (const { id, machine } of group) {
        const has = machine.applied >= index && machine.state === history.stateAt(machine.applied);
        if (has && entry !== undefined && readProposalNumber(entry) === proposal) continue;
        throw new Violation(
          this.name,
          `proposal ${proposal}, acknowledged at ${index}, is not in the state of ${id}`,
        );
      }
    }
  }
}
