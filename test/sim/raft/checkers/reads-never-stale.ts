/** A linearizable read sees everything that any member committed before the read began (thesis 6.4). */
import type { ReadState } from "#raft/raft.ts";
import { Violation } from "#test/sim/violation.ts";
import type { Member } from "../member.ts";
import type { Checker, GroupView } from "./checker.ts";

export class ReadsNeverStale implements Checker {
  readonly name = "reads-never-stale";
  readonly #view: GroupView;
  readonly #floors = new Map<number, number>();

  constructor(view: GroupView) {
    this.#view = view;
  }

  onReadRequest(read: number): void {
    this.#floors.set(read, this.#view.history.commit);
  }

  onReadResponse(member: Member, read: number, { index }: ReadState): void {
    const floor = this.#floors.get(read);
    if (floor === undefined)
      throw new Violation(this.name, `${member.id} answered read ${read}, which nobody asked`);
    if (index < floor) {
      throw new Violation(
        this.name,
        `${member.id} answered read ${read} at ${index}; ${floor} was committed when it was asked`,
      );
    }
  }
}
