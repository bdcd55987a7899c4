/** The commit index of a member only grows, and after a restart it is at least what was stored. */
import type { HardState } from "#raft/message.ts";
import { Violation } from "#test/sim/violation.ts";
import type { Member } from "../member.ts";
import type { Checker } from "./checker.ts";

export class CommitNeverBack implements Checker {
  readonly name = "commit-never-back";
  readonly #running = new Map<bigint, number>();
  readonly #stored = new Map<bigint, number>();

  onStep(member: Member): void {
    this.#check(member, this.#running.get(member.id) ?? 0, "knew");
    this.#running.set(member.id, member.raft.log.committed);
  }

  onPersisted(member: Member, { commit }: HardState): void {
    const before = this.#stored.get(member.id) ?? 0;
    if (commit < before)
      throw new Violation(this.name, `${member.id} stored commit ${commit} after ${before}`);
    this.#stored.set(member.id, commit);
  }

  onStart(member: Member): void {
    this.#check(member, this.#stored.get(member.id) ?? 0, "had stored");
    this.#running.set(member.id, member.raft.log.committed);
  }

  #check(member: Member, before: number, how: string): void {
    const { committed } = member.raft.log;
    if (committed < before) {
      throw new Violation(this.name, `${member.id} has commit index ${committed}, and ${how} ${before}`);
    }
  }
}
