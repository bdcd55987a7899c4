/** What a member has done lately, for its charts: looked at while somebody looks at it, and forgotten after. Pure. */

export interface Sample {
  /** Milliseconds, on any clock. */
  readonly at: number;
  /** Bytes of the database. */
  readonly size: number;
  /** Changes of keys so far. */
  readonly changes: number;
  /** Reads so far, at this member. */
  readonly reads: number;
}

/** Three minutes of a page that is open, where a sample is taken every two seconds. */
export const SAMPLES_MAX = 90;
/** Pages may open in between; a rate of less time than this says little. */
const APART_MS = 1000;
/** After this nobody has looked: what is older says nothing about now. */
const GAP_MS = 10_000;

export interface Rates {
  /** Oldest first, as all here. */
  readonly size: readonly number[];
  /** A second. */
  readonly changes: readonly number[];
  readonly reads: readonly number[];
}

export class History {
  #samples: readonly Sample[] = [];

  add(sample: Sample): void {
    const last = this.#samples.at(-1);
    if (last !== undefined && sample.at - last.at < APART_MS) return;
    const kept = last === undefined || sample.at - last.at > GAP_MS ? [] : this.#samples;
    // One more than is shown: a rate is between two.
    this.#samples = [...kept, sample].slice(-SAMPLES_MAX - 1);
  }

  rates(): Rates {
    const perSecond = (of: (sample: Sample) => number): number[] =>
      this.#samples.slice(1).map((sample, before) => {
        const from = this.#samples[before] ?? sample;
        // A snapshot of the leader may set a counter back.
        return Math.max(0, ((of(sample) - of(from)) * 1000) / (sample.at - from.at));
      });
    return {
      size: this.#samples.map(({ size }) => size),
      changes: perSecond(({ changes }) => changes),
      reads: perSecond(({ reads }) => reads),
    };
  }
}
