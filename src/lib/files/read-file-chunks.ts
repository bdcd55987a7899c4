import { createReadStream } from "node:fs";

/**
 * Reads a file in chunks. Unlike a stream, it does not open the file until the first chunk is requested, so a consumer
 * that fails before then leaves no file open.
 */
export async function* readFileChunks(file: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
  yield* createReadStream(file, { signal, highWaterMark: 1024 * 1024 });
}
