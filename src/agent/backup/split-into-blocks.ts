import type { Chunks } from "./destination.ts";

/**
 * Cuts a stream into blocks. Only the last one may be short, and it is empty only if the stream is. A block is
 * overwritten when the next one is requested.
 * @param getBlockBytes Returns the size of the block with this index.
 */
export async function* splitIntoBlocks(
  source: Chunks,
  getBlockBytes: (index: number) => number,
): AsyncGenerator<{ block: Buffer; index: number; isLast: boolean }> {
  let block = Buffer.alloc(getBlockBytes(0));
  let filled = 0;
  let index = 0;
  for await (const chunk of source)
    for (let at = 0; at < chunk.length; ) {
      if (filled === block.length) {
        yield { block, index, isLast: false };
        filled = 0;
        index += 1;
        if (getBlockBytes(index) !== block.length) block = Buffer.alloc(getBlockBytes(index));
      }
      const piece = chunk.subarray(at, at + block.length - filled);
      block.set(piece, filled);
      at += piece.length;
      filled += piece.length;
    }
  yield { block: block.subarray(0, filled), index, isLast: true };
}
