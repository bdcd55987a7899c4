/** Election safety (paper, figure 3): at most one leader in a term, over all restarts. */

import { Violation } from "#test/sim/violation.ts";
import type { Member } from "../member.ts";
import type { Checker } from "./checker.ts";

export class OneLeaderPerTerm implements Checker {
  readonly name = "one-leader-per-term";
  readonly #leaders = new Map<number, bigint>();

  onElected(member: Member): void {
    const { term } = member.raft;
    const other = this.#leaders.get(term);
    if (other !== undefined && other !== member.id) {
      throw new Violation(this.name, `both ${other} and ${member.id} lead term ${term}`);
    }
    this.#leaders.set(term, member.id);
  }
}
