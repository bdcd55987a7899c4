/** Recent samples for the charts of the status page. Pure. */

export interface ChartSample {
  /** Milliseconds, on any clock. */
  readonly at: number;
  /** Database size in bytes. */
  readonly size: number;
  /** Total number of key changes. */
  readonly changes: number;
  /** Total number of reads on this member. */
  readonly reads: number;
}

export const SAMPLE_INTERVAL_MS = 2000;
/** Three minutes of samples. */
export const SAMPLES_MAX = 90;
/** A sample that follows sooner than this is dropped, because rates over short intervals are noisy. */
const SAMPLE_GAP_MS_MIN = 1000;
/** After a longer gap between samples, the older ones are discarded. */
const SAMPLE_GAP_MS_MAX = 10_000;

export interface Rates {
  /** Database sizes in bytes. All series have their oldest value first. */
  readonly size: readonly number[];
  /** Changes per second. */
  readonly changes: readonly number[];
  /** Reads per second. Both rates have one value fewer than `size`, because a rate needs two samples. */
  readonly reads: readonly number[];
}

export class History {
  #samples: readonly ChartSample[] = [];

  add(sample: ChartSample): void {
    const last = this.#samples.at(-1);
    if (last !== undefined && sample.at - last.at < SAMPLE_GAP_MS_MIN) return;
    const kept = last === undefined || sample.at - last.at > SAMPLE_GAP_MS_MAX ? [] : this.#samples;
    // Keep one extra sample, because each rate needs two.
    this.#samples = [...kept, sample].slice(-SAMPLES_MAX - 1);
  }

  computeRates(): Rates {
    const perSecond = (select: (sample: ChartSample) => number): number[] =>
      this.#samples.slice(1).map((sample, before) => {
        const from = this.#samples[before] ?? sample;
        // Restoring a snapshot from the leader may reset a counter.
        return Math.max(0, ((select(sample) - select(from)) * 1000) / (sample.at - from.at));
      });
    return {
      size: this.#samples.map(({ size }) => size),
      changes: perSecond(({ changes }) => changes),
      reads: perSecond(({ reads }) => reads),
    };
  }
}
