/** A histogram on plain numbers, cheap enough for the hot path; whoever prints it looks at it. Pure. */

export class PlainHistogram {
  /** Upper bounds, in order; what is above the last is counted in `count` alone. */
  readonly bounds: readonly number[];
  /** How many fell below or on each bound, and above the bound before it. */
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

/** `first`, `first` × `factor`, …: so many bounds. */
export function exponentialBounds(first: number, factor: number, length: number): number[] {
  return Array.from({ length }, (_, at) => first * factor ** at);
}
