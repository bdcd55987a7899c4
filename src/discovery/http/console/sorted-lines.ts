/**
 * A sorted set of lines, packed into strings of a kilobyte or two. A million lines need little more memory than their
 * text, and a search skips most strings with one `includes`.
 */

/** A longer chunk is split in two. Every change copies its chunk. */
const CHUNK_LENGTH_MAX = 2048;
const CHUNKS_PER_STEP = 16;

export class SortedLines {
  /** Each chunk has at least one line. A line ends with a line feed, and contains no other. */
  readonly #chunks: string[] = [];

  /** Adds or removes a line. @returns whether the set has changed. */
  set(line: string, isPresent: boolean): boolean {
    const text = `${line}\n`;
    const at = this.#chunkOf(text);
    const chunk = this.#chunks[at] ?? "";
    let place = 0;
    while (place < chunk.length && chunk.slice(place) < text) place = chunk.indexOf("\n", place) + 1;
    if (chunk.startsWith(text, place) === isPresent) return false;
    const rest = isPresent ? [text, chunk.slice(place)] : [chunk.slice(place + text.length)];
    const changed = [chunk.slice(0, place), ...rest].join("");
    const cut = changed.length > CHUNK_LENGTH_MAX ? changed.indexOf("\n", changed.length >> 1) + 1 : 0;
    // A slice would keep the whole string in memory. Its clone does not.
    const parts = cut === 0 ? [changed] : structuredClone([changed.slice(0, cut), changed.slice(cut)]);
    this.#chunks.splice(at, 1, ...parts.filter((part) => part !== ""));
    return true;
  }

  clear(): void {
    this.#chunks.length = 0;
  }

  /**
   * Finds the first `limit` lines between `after` and `before`. The set may change between steps.
   * @param words Text that every match contains. `matches` decides on the lines that remain.
   */
  *find(
    [after, before]: readonly [string, string],
    limit: number,
    words: readonly string[] = [],
    matches: (line: string) => boolean = () => true,
  ): Generator<void, string[]> {
    const found: string[] = [];
    for (let passed = after; passed < before; yield) {
      const at = this.#chunkOf(`${passed}\n`);
      const chunks = this.#chunks.slice(at, at + CHUNKS_PER_STEP);
      for (const chunk of chunks.filter((it) => words.every((word) => it.includes(word))))
        for (const line of linesOf(chunk))
          if (line > passed && line < before && matches(line) && found.push(line) === limit) return found;
      if (chunks.length < CHUNKS_PER_STEP) break;
      passed = linesOf(chunks.at(-1)).at(-1) ?? before;
    }
    return found;
  }

  /** Returns the last chunk that starts with `text` or sorts before it, or 0. */
  #chunkOf(text: string): number {
    let [low, high] = [0, this.#chunks.length - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      const chunk = this.#chunks[middle] ?? "";
      if (chunk <= text || chunk.startsWith(text)) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

function linesOf(chunk: string | undefined): string[] {
  return chunk === undefined ? [] : chunk.slice(0, -1).split("\n");
}
