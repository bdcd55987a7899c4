/** The latency of sending appends to one follower (etcd `api/v2stats/leader.go`). Pure. */

/** One follower in `/v2/stats/leader`. Latencies are in milliseconds. */
export interface FollowerReading {
  readonly latency: {
    readonly current: number;
    readonly average: number;
    readonly standardDeviation: number;
    readonly minimum: number;
    readonly maximum: number;
  };
  readonly counts: { readonly fail: number; readonly success: number };
}

/** etcd's value before the first sample. */
const NO_MINIMUM = 2 ** 63;

export class FollowerStats {
  #current = 0;
  #average = 0;
  #averageSquare = 0;
  #minimum = NO_MINIMUM;
  #maximum = 0;
  #fail = 0;
  #success = 0;

  recordSuccess(ms: number): void {
    const before = this.#success;
    this.#success += 1;
    this.#current = ms;
    this.#minimum = Math.min(this.#minimum, ms);
    this.#maximum = Math.max(this.#maximum, ms);
    this.#average = (before * this.#average + ms) / this.#success;
    this.#averageSquare = (before * this.#averageSquare + ms * ms) / this.#success;
  }

  recordFailure(): void {
    this.#fail += 1;
  }

  read(): FollowerReading {
    const variance = this.#averageSquare - this.#average * this.#average;
    return {
      latency: {
        current: this.#current,
        average: this.#average,
        // Rounding can make the variance slightly negative.
        standardDeviation: Math.sqrt(Math.max(0, variance)),
        minimum: this.#minimum,
        maximum: this.#maximum,
      },
      counts: { fail: this.#fail, success: this.#success },
    };
  }
}
