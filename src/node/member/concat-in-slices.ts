/** Concatenates lazily generated pieces without blocking the event loop. */
import { setImmediate } from "node:timers/promises";

/** How long to generate pieces before yielding. */
const SLICE_MS = 4;

export async function concatInSlices(pieces: Iterable<Uint8Array>): Promise<Uint8Array> {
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
