/** Message and byte rates over the last 200 messages (etcd `api/v2stats/queue.go`). Pure. */

const CAPACITY = 200;
/** Reading the rates after this much silence clears the window. */
const SILENCE_MS = 1_000;

export interface Rates {
  readonly messagesPerSecond: number;
  readonly bytesPerSecond: number;
}

const NONE: Rates = { messagesPerSecond: 0, bytesPerSecond: 0 };

export class RateWindow {
  readonly #times = new Float64Array(CAPACITY);
  readonly #sizes = new Float64Array(CAPACITY);
  #next = 0;
  #length = 0;
  #bytes = 0;

  add(bytes: number, nowMs: number): void {
    if (this.#length === CAPACITY) this.#bytes -= this.#sizes[this.#next] ?? 0;
    else this.#length += 1;
    this.#times[this.#next] = nowMs;
    this.#sizes[this.#next] = bytes;
    this.#bytes += bytes;
    this.#next = (this.#next + 1) % CAPACITY;
  }

  rates(nowMs: number): Rates {
    if (this.#length === 0) return NONE;
    const newest = this.#times[(this.#next + CAPACITY - 1) % CAPACITY] ?? 0;
    const oldest = this.#times[(this.#next + CAPACITY - this.#length) % CAPACITY] ?? 0;
    if (nowMs - newest > SILENCE_MS) {
      this.#length = 0;
      this.#bytes = 0;
      return NONE;
    }
    const seconds = (newest - oldest) / 1_000;
    // etcd divides by zero here, and then fails to produce JSON.
    if (seconds === 0) return NONE;
    return { messagesPerSecond: this.#length / seconds, bytesPerSecond: this.#bytes / seconds };
  }
}
