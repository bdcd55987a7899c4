/** Collects the chunks of a body. Small chunks are merged, because each one costs about 200 bytes besides its content. */
import type { Readable } from "node:stream";
import { concatBytes } from "./bytes.ts";

/** Every `GROUP_CHUNKS` chunks are merged into one, unless together they are larger than `MERGED_BYTES_MAX`. */
const GROUP_CHUNKS = 64;
const MERGED_BYTES_MAX = 256 * 1024;
/** A merged chunk below this size becomes part of the next group. */
const MERGED_BYTES_MIN = 4096;

export class BodyBuffer {
  #chunks: Uint8Array[] = [];
  #length = 0;
  #groupChunks = 0;
  #groupBytes = 0;

  get length(): number {
    return this.#length;
  }

  push(chunk: Uint8Array): void {
    const chunks = this.#chunks;
    chunks.push(chunk);
    this.#length += chunk.length;
    this.#groupBytes += chunk.length;
    if (++this.#groupChunks < GROUP_CHUNKS) return;
    // `Buffer.concat` would take a short result from Node's pool, and so keep a whole block of it.
    if (this.#groupBytes <= MERGED_BYTES_MAX) chunks.push(concatBytes(chunks.splice(-GROUP_CHUNKS)));
    const isSmall = this.#groupBytes < MERGED_BYTES_MIN;
    this.#groupChunks = isSmall ? 1 : 0;
    if (!isSmall) this.#groupBytes = 0;
  }

  /** Returns the content and empties the buffer. A single chunk is not copied. */
  take(): Buffer {
    const chunks = this.#chunks;
    const [first] = chunks;
    this.clear();
    return chunks.length === 1 && first instanceof Buffer ? first : Buffer.concat(chunks);
  }

  clear(): void {
    this.#chunks = [];
    this.#length = 0;
    this.#groupChunks = 0;
    this.#groupBytes = 0;
  }
}

/** Reads a whole body. @throws Error if it is cut off or longer than `bytesMax`. */
export async function readBody(stream: Readable, bytesMax: number): Promise<Buffer> {
  const body = new BodyBuffer();
  for await (const chunk of stream as AsyncIterable<Buffer>) {
    body.push(chunk);
    if (body.length > bytesMax) throw new Error(`the response is longer than ${bytesMax} bytes`);
  }
  return body.take();
}
