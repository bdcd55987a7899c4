/**
 * Frees each chunk of a long stream when the next one is requested. Pure.
 *
 * V8 runs a full garbage collection for every few dozen megabytes of dead buffers. With 250,000 keys in memory, those
 * collections took five seconds for each gigabyte sent.
 *
 * @param chunks Nothing else may use their memory. A chunk that is only a part of its buffer is left to the collector.
 */
export async function* freeAfterUse(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    yield chunk;
    const { buffer } = chunk;
    if (buffer instanceof ArrayBuffer && buffer.byteLength === chunk.length) buffer.transfer(0);
  }
}
