/** Records a run's events as a hash, and optionally as text. */

export class Trace {
  /** An order-dependent hash of all events so far. */
  hash = 0x811c9dc5;
  /** The number of events. */
  steps = 0;
  /** The last events as text, if requested. */
  readonly lines: string[] = [];
  readonly #kept: number;

  /** @param kept How many lines to keep; 0 for none, which is faster. */
  constructor(kept: number) {
    this.#kept = kept;
  }

  /**
   * Adds an event to the hash.
   * @param text Describes the event. It is only called if lines are kept.
   */
  event(now: number, kind: number, first: number, second: number, text: () => string): void {
    this.steps++;
    this.#mix(now);
    this.#mix(kind);
    this.#mix(first);
    this.#mix(second);
    if (this.#kept === 0) return;
    this.lines.push(`${String(now).padStart(6)} ${text()}`);
    if (this.lines.length > 2 * this.#kept) this.lines.splice(0, this.#kept);
  }

  /** The hash in eight digits. */
  get text(): string {
    return (this.hash >>> 0).toString(16).padStart(8, "0");
  }

  #mix(value: number): void {
    this.hash = Math.imul(this.hash ^ value, 0x01000193);
    this.hash ^= this.hash >>> 15;
  }
}
