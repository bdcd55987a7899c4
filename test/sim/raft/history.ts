/** The global record of the group's committed entries and states. */
import type { Entry } from "#raft/message.ts";
import type { Membership } from "./config-model.ts";

/** The index of the founders' initial snapshot. Other members start empty. */
export const FIRST_INDEX = 5;

/** The simulated state machine: an order-dependent hash of all applied entries. */
export function applyToState(state: number, entry: Entry): number {
  let next = Math.imul(state ^ entry.index, 0x01000193) ^ Math.imul(entry.term, 0x85ebca6b);
  for (const byte of entry.data) next = Math.imul(next ^ byte, 0x01000193);
  return next | 0;
}

export class History {
  /** The first entry that any member committed at each index. */
  readonly #committed: Entry[] = [];
  readonly #commitTerms: number[] = [];
  readonly #states: number[] = [];
  readonly #memberships: Membership[] = [];
  /** The last index at which the membership changed. */
  lastChange = FIRST_INDEX;

  constructor(membership: Membership) {
    this.#states[FIRST_INDEX] = 0;
    this.#memberships[FIRST_INDEX] = membership;
  }

  /** The highest index that is committed anywhere. */
  get commit(): number {
    return Math.max(FIRST_INDEX, this.#committed.length - 1);
  }

  entryAt(index: number): Entry | undefined {
    return this.#committed[index];
  }

  /** @param term The term of the member that commits the entry first. */
  commitEntry(entry: Entry, term: number): void {
    this.#committed[entry.index] = entry;
    this.#commitTerms[entry.index] = term;
  }

  /**
   * Whether a leader of `term` may lack the entry at `index`. Say that the leader of term 5 commits an entry of term 3.
   * A delayed vote can then still elect a leader of term 4 without that entry. This is safe, because a majority has moved
   * on to term 5, and rejects that leader (paper, section 5.4.2).
   */
  isCommittedAfter(index: number, term: number): boolean {
    return (this.#commitTerms[index] ?? 0) > term;
  }

  /** The state after `index`, if anybody has applied it. */
  stateAt(index: number): number | undefined {
    return this.#states[index];
  }

  membershipAt(index: number): Membership | undefined {
    return this.#memberships[index];
  }

  apply(index: number, state: number, membership: Membership): void {
    if (this.#memberships[index - 1] !== membership && index > this.lastChange) this.lastChange = index;
    this.#states[index] = state;
    this.#memberships[index] = membership;
  }
}

export function isSameEntry(a: Entry, b: Entry): boolean {
  if (a === b) return true;
  return (
    a.index === b.index &&
    a.term === b.term &&
    a.type === b.type &&
    a.data.length === b.data.length &&
    a.data.every((byte, at) => byte === b.data[at])
  );
}
