import { createReadStream } from "node:fs";

/** Unlike a stream, it opens the file only when it is read, so a consumer that fails earlier leaves nothing open. */
export async function* fileChunks(file: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
  yield* createReadStream(file, { signal, highWaterMark: 1024 * 1024 });
}
