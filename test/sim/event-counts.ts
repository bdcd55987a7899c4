/** Counts events by name. */
export class EventCounts<K extends string> {
  readonly counts: Record<K, number>;

  constructor(names: readonly K[]) {
    this.counts = Object.fromEntries(names.map((name) => [name, 0])) as Record<K, number>;
  }

  add(name: K, count = 1): void {
    this.counts[name] += count;
  }

  addAll(counts: Readonly<Record<K, number>>): void {
    for (const name in counts) this.counts[name] += counts[name];
  }
}
