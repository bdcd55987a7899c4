/**
 * Compresses full backups with Zstandard (RFC 8878). Pieces are never compressed: a client that can write a key and see
 * the size of a piece could otherwise guess the secrets that are stored beside it.
 */
import { pipeline, Readable, type Transform } from "node:stream";
import { constants, createZstdCompress, createZstdDecompress } from "node:zlib";
import { getErrorCode, getErrorMessage, RefusedError } from "#lib/errors.ts";
import type { Chunks } from "./destination.ts";

/** 8 MiB, which RFC 8878 §3.1.1.1.2 recommends as the limit. A file that asks for a larger window counts as damaged. */
const WINDOW_LOG_MAX = 23;
/** Each chunk costs a round trip to a thread. */
const CHUNK_BYTES = 256 * 1024;

export async function* compress(plain: Chunks): AsyncGenerator<Uint8Array> {
  yield* pipeThrough(plain, createZstdCompress({ chunkSize: CHUNK_BYTES }));
}

/**
 * Reverses `compress`, and never yields more than `expectedBytes`, so that a small file cannot fill the disk.
 * @throws RefusedError backup_damaged, or the errors of `compressed`.
 */
export async function* decompress(compressed: Chunks, expectedBytes: number): AsyncGenerator<Uint8Array> {
  const params = { [constants.ZSTD_d_windowLogMax]: WINDOW_LOG_MAX };
  let bytes = 0;
  try {
    for await (const chunk of pipeThrough(
      compressed,
      createZstdDecompress({ chunkSize: CHUNK_BYTES, params }),
    )) {
      bytes += chunk.length;
      if (bytes > expectedBytes) break;
      yield chunk;
    }
  } catch (cause) {
    if (!/^(?:ZSTD_|Z_BUF_ERROR)/.test(getErrorCode(cause))) throw cause;
    throw new RefusedError("backup_damaged", `it cannot be decompressed: ${getErrorMessage(cause)}`, {
      cause,
    });
  }
  if (bytes !== expectedBytes)
    throw new RefusedError(
      "backup_damaged",
      `its content does not have the ${expectedBytes} bytes that its name says`,
    );
}

function pipeThrough(source: Chunks, transform: Transform): AsyncIterable<Uint8Array> {
  // The callback can ignore an error, because the reader of the transform gets it too.
  return pipeline(Readable.from(source), transform, () => undefined);
}
