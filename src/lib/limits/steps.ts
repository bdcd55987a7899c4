/**
 * Long work is written as a generator that yields between short steps, so that `Lane.runInSlices` can interleave it
 * with other work. A step ends after a fixed amount of work, not a fixed time, so the steps are the same on every
 * member and in every test. Pure.
 */

export type Steps<T> = Generator<void, T, void>;

/** The work of one step, as bytes copied. It takes about 0.2 ms. */
export const STEP_BYTES = 128 * 1024;
/** The cost of looking at one object in memory. */
const ITEM_BYTES = 128;

export class StepMeter {
  #bytes = 0;

  /** Whether the step has no room for more work. */
  get isFull(): boolean {
    return this.#bytes >= STEP_BYTES;
  }

  /** Records the work on one item, with the bytes that were read or written for it. */
  add(bytes = 0): void {
    this.#bytes += ITEM_BYTES + bytes;
  }

  /**
   * Records the work on one item like `add`, and returns true if that fills the step. The caller must then yield, and
   * the meter starts a new step.
   */
  shouldYield(bytes = 0): boolean {
    this.add(bytes);
    if (!this.isFull) return false;
    this.#bytes = 0;
    return true;
  }
}

/** Runs all steps without a pause. */
export function runToEnd<T>(steps: Steps<T>): T {
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  return step.value;
}

/** A stable merge sort, which may reuse `items`. @param meter An expensive `compare` adds its own cost to it. */
export function* sortInSteps<T>(
  items: T[],
  compare: (a: T, b: T) => number,
  meter: StepMeter = new StepMeter(),
): Steps<T[]> {
  const { length } = items;
  let from = items;
  let to = items.slice();
  for (let width = 1; width < length; width *= 2, [from, to] = [to, from])
    for (let at = 0; at < length;) {
      const middle = Math.min(at + width, length);
      const end = Math.min(middle + width, length);
      for (let left = at, right = middle; at < end; at += 1) {
        const isLeft = right === end || (left < middle && compare(from[left] as T, from[right] as T) <= 0);
        to[at] = from[isLeft ? left++ : right++] as T;
        if (meter.shouldYield()) yield;
      }
    }
  return from;
}

/** Concatenates pieces, which may be generated lazily. */
export function* concatInSteps(pieces: Iterable<Uint8Array>): Steps<Uint8Array> {
  const meter = new StepMeter();
  const made: Uint8Array[] = [];
  let length = 0;
  for (const piece of pieces) {
    made.push(piece);
    length += piece.length;
    if (meter.shouldYield(piece.length)) yield;
  }
  const whole = new Uint8Array(length);
  length = 0;
  for (const piece of made) {
    whole.set(piece, length);
    length += piece.length;
    if (meter.shouldYield(piece.length)) yield;
  }
  return whole;
}
