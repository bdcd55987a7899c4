/** Puts pieces together without holding up what else there is to do. */
import { setImmediate } from "node:timers/promises";

/** Time for making pieces before others have their turn. */
const SLICE_MS = 4;

/** @param pieces Made as they are asked for. */
export async function gather(pieces: Iterable<Uint8Array>): Promise<Uint8Array> {
  const made: Uint8Array[] = [];
  let sliceEnd = performance.now() + SLICE_MS;
  for (const piece of pieces) {
    made.push(piece);
    if (performance.now() < sliceEnd) continue;
    await setImmediate();
    sliceEnd = performance.now() + SLICE_MS;
  }
  return Buffer.concat(made);
}
