/** Messages compressed by gzip, the one way besides none that gRPC clients agree on. Source: gRPC `doc/compression.md`. */
import { Code, RpcError } from "../proto/rpc-error.ts";

/** Shorter messages hardly get shorter. */
export const COMPRESSED_BYTES_MIN = 1024;
const BEST_SPEED = { level: 1 };

/** Loaded for the first who compresses: few do. */
const zlib = (): typeof import("node:zlib") => process.getBuiltinModule("node:zlib");

/**
 * @param flag Of the message's prefix. @param encoding What the call's headers say of its messages.
 * @returns the message as it was before.
 * @throws RpcError as grpc-go's `checkRecvPayload` and `decompress`.
 */
export function decompressed(
  flag: number,
  message: Uint8Array,
  encoding: string,
  bytesMax: number,
): Uint8Array {
  if (flag === 0) return message;
  if (flag !== 1) throw new RpcError(Code.internal, `grpc: received unexpected payload format ${flag}`);
  if (encoding === "" || encoding === "identity") {
    throw new RpcError(Code.internal, "grpc: compressed flag set with identity or empty encoding");
  }
  try {
    return zlib().gunzipSync(message, { maxOutputLength: bytesMax });
  } catch (error) {
    const { code, message: reason } = error as NodeJS.ErrnoException;
    if (code === "ERR_BUFFER_TOO_LARGE") {
      const text = `grpc: received message after decompression larger than max (${bytesMax + 1} vs. ${bytesMax})`;
      throw new RpcError(Code.resourceExhausted, text);
    }
    throw new RpcError(Code.internal, `grpc: failed to decompress the received message: ${reason}`);
  }
}

/** Off the main thread. */
export function compress(message: Uint8Array): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    zlib().gzip(message, BEST_SPEED, (error, result) => {
      if (error === null) resolve(result);
      else reject(error);
    });
  });
}
