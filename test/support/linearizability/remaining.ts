/** The operations that are not linearized yet, with cheap removal and undo. Pure. */

export interface Timed {
  /** In any unit, as long as all operations share it. */
  readonly called: number;
  /** Infinity for an indeterminate operation, which may take effect at any later time or never. */
  readonly returned: number;
}

export class Remaining<O extends Timed> {
  readonly #sorted: readonly O[];
  readonly #getRank: (operation: O) => number | undefined;
  /** Completed operations, sorted by call time. */
  readonly #byCall: Links;
  /** Completed operations that have a rank, sorted by rank. */
  readonly #byRank: Links;
  readonly #indeterminate: readonly number[];
  /** A bit set of the completed operations taken. */
  readonly #taken: Uint16Array;
  /** A bit set of the indeterminate operations taken. */
  takenIndeterminate = 0n;

  /** @param sorted Sorted by call time. */
  constructor(sorted: readonly O[], getRank: (operation: O) => number | undefined) {
    this.#sorted = sorted;
    this.#getRank = getRank;
    const all = [...sorted.keys()];
    const ended = all.filter((at) => !this.isIndeterminate(at));
    this.#indeterminate = all.filter((at) => this.isIndeterminate(at));
    this.#byCall = new Links(sorted.length, ended);
    const ranked = ended.filter((at) => this.#rank(at) !== undefined);
    this.#byRank = new Links(
      sorted.length,
      ranked.toSorted((a, b) => (this.#rank(a) ?? 0) - (this.#rank(b) ?? 0)),
    );
    this.#taken = new Uint16Array((sorted.length >> 4) + 1);
  }

  /** Whether all completed operations are linearized. Indeterminate ones are optional. */
  get isDone(): boolean {
    return this.#byCall.first === this.#byCall.end;
  }

  isIndeterminate(at: number): boolean {
    return this.#sorted[at]?.returned === Infinity;
  }

  /** Returns false if a remaining operation has a lower rank. */
  isInRank(at: number): boolean {
    const rank = this.isIndeterminate(at) ? undefined : this.#rank(at);
    return rank === undefined || this.lowest().every((lowest) => rank <= (this.#rank(lowest) ?? rank));
  }

  /** Returns the lowest-ranked operation, or an empty list. */
  lowest(): readonly number[] {
    return this.#byRank.first === this.#byRank.end ? [] : [this.#byRank.first];
  }

  /**
   * Returns the operations called before any remaining one returned. Indeterminate ones come last, because they usually
   * had no visible effect.
   */
  listCandidates(): number[] {
    const found: number[] = [];
    let limit = Infinity;
    for (let at = this.#byCall.first; at !== this.#byCall.end; at = this.#byCall.after(at)) {
      const operation = this.#sorted[at];
      if (operation === undefined || operation.called > limit) break;
      limit = Math.min(limit, operation.returned);
      found.push(at);
    }
    for (const at of this.#indeterminate) {
      if ((this.#sorted[at]?.called ?? Infinity) > limit) break;
      if (((this.takenIndeterminate >> BigInt(at)) & 1n) === 0n) found.push(at);
    }
    return found;
  }

  take(at: number): void {
    this.#flip(at);
    if (this.isIndeterminate(at)) return;
    this.#byCall.take(at);
    if (this.#rank(at) !== undefined) this.#byRank.take(at);
  }

  /** Must be called in the reverse order of `take`. */
  putBack(at: number): void {
    this.#flip(at);
    if (this.isIndeterminate(at)) return;
    this.#byCall.putBack(at);
    if (this.#rank(at) !== undefined) this.#byRank.putBack(at);
  }

  /** Identifies the set of completed operations taken. */
  key(): string {
    return String.fromCharCode(...this.#taken);
  }

  #rank(at: number): number | undefined {
    const operation = this.#sorted[at];
    return operation === undefined ? undefined : this.#getRank(operation);
  }

  #flip(at: number): void {
    if (this.isIndeterminate(at)) this.takenIndeterminate ^= 1n << BigInt(at);
    else this.#taken[at >> 4] = (this.#taken[at >> 4] ?? 0) ^ (1 << (at & 15));
  }
}

/** A linked list whose removals can be undone (Knuth, "Dancing Links"). */
class Links {
  /** The sentinel after the last element. */
  readonly end: number;
  readonly #next: number[];
  readonly #previous: number[];

  constructor(size: number, order: readonly number[]) {
    this.end = size;
    this.#next = Array.from({ length: size + 1 }, () => size);
    this.#previous = [...this.#next];
    for (const [position, at] of [...order, size].entries()) {
      const before = order[position - 1] ?? size;
      this.#next[before] = at;
      this.#previous[at] = before;
    }
  }

  get first(): number {
    return this.after(this.end);
  }

  after(at: number): number {
    return this.#next[at] ?? this.end;
  }

  take(at: number): void {
    const before = this.#before(at);
    const after = this.after(at);
    this.#next[before] = after;
    this.#previous[after] = before;
  }

  putBack(at: number): void {
    this.#next[this.#before(at)] = at;
    this.#previous[this.after(at)] = at;
  }

  #before(at: number): number {
    return this.#previous[at] ?? this.end;
  }
}
