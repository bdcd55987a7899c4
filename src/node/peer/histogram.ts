/** Counts of observations below given bounds, as Prometheus wants them. Pure. */

/** What of it is shown. Buckets are cumulative: the count of observations that are not above the bound. */
export interface HistogramReading {
  readonly buckets: readonly { readonly bound: number; readonly count: number }[];
  readonly sum: number;
  readonly count: number;
}

export class Histogram {
  readonly #bounds: readonly number[];
  readonly #counts: number[];
  #sum = 0;
  #count = 0;

  /** Bounds `start`, `2 start`, `4 start` …, `length` of them (`prometheus.ExponentialBuckets` with factor 2). */
  constructor(start: number, length: number) {
    this.#bounds = Array.from({ length }, (_, i) => start * 2 ** i);
    this.#counts = this.#bounds.map(() => 0);
  }

  observe(value: number): void {
    this.#sum += value;
    this.#count += 1;
    const at = this.#bounds.findIndex((bound) => value <= bound);
    if (at !== -1) this.#counts[at] = (this.#counts[at] ?? 0) + 1;
  }

  read(): HistogramReading {
    let below = 0;
    const buckets = this.#bounds.map((bound, i) => {
      below += this.#counts[i] ?? 0;
      return { bound, count: below };
    });
    return { buckets, sum: this.#sum, count: this.#count };
  }
}
