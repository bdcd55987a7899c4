/**
 * Limits the number of concurrent calls. Further calls wait in order of arrival. etcd's gateway has the same limit,
 * because all its clients share one gRPC connection with `--max-concurrent-streams`.
 */
export class CallLimiter {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(max: number) {
    this.#free = max;
  }

  /** Calls `run` as soon as a slot is free. The slot stays occupied until `leave`. */
  enter(run: () => void): void {
    if (this.#free === 0) {
      this.#waiting.add(run);
      return;
    }
    this.#free -= 1;
    run();
  }

  /** Frees the slot of `run`, or removes it from the queue. */
  leave(run: () => void): void {
    if (this.#waiting.delete(run)) return;
    const [next] = this.#waiting;
    if (next === undefined) {
      this.#free += 1;
      return;
    }
    this.#waiting.delete(next);
    // A direct call would recurse deeply if thousands of waiting calls finished synchronously.
    setImmediate(next);
  }
}
