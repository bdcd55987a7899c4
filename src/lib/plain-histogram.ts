/** A histogram without labels that is cheap enough for hot paths. Metrics read it when they are scraped. Pure. */

export class PlainHistogram {
  /** Ascending upper bounds. A value above the last one affects only `sum` and `count`. */
  readonly bounds: readonly number[];
  /** The number of values in each bucket, including its upper bound. The counts are not cumulative. */
  readonly counts: Float64Array;
  sum = 0;
  count = 0;

  constructor(bounds: readonly number[]) {
    this.bounds = bounds;
    this.counts = new Float64Array(bounds.length);
  }

  add(value: number): void {
    this.sum += value;
    this.count += 1;
    let low = 0;
    let high = this.bounds.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (value <= (this.bounds[middle] ?? Number.POSITIVE_INFINITY)) high = middle;
      else low = middle + 1;
    }
    if (low < this.counts.length) this.counts[low] = (this.counts[low] ?? 0) + 1;
  }
}

/** Returns `length` bounds: `first`, `first` × `factor`, and so on. */
export function exponentialBounds(first: number, factor: number, length: number): number[] {
  return Array.from({ length }, (_, at) => first * factor ** at);
}
