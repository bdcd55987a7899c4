/**
 * Message compression with gzip, the only algorithm that gRPC clients have in common. Source: gRPC
 * `doc/compression.md`.
 */
import { promisify } from "node:util";
import { Code, RpcError } from "../proto/rpc-error.ts";

/** Shorter messages are not worth compressing. */
export const COMPRESSED_BYTES_MIN = 1024;
const BEST_SPEED = { level: 1 };

/** zlib is loaded on first use, because few clients compress. */
const loadZlib = (): typeof import("node:zlib") => process.getBuiltinModule("node:zlib");

/**
 * Decompresses a message if it is compressed, and otherwise returns it as it is.
 * @param flag The compressed flag of the message's prefix.
 * @param encoding The call's `grpc-encoding`.
 * @throws RpcError with the text of grpc-go's `checkRecvPayload` and `decompress`.
 */
export function decompressMessage(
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
    return loadZlib().gunzipSync(message, { maxOutputLength: bytesMax });
  } catch (error) {
    const { code, message: reason } = error as NodeJS.ErrnoException;
    if (code === "ERR_BUFFER_TOO_LARGE") {
      const text = `grpc: received message after decompression larger than max (${bytesMax + 1} vs. ${bytesMax})`;
      throw new RpcError(Code.resourceExhausted, text);
    }
    throw new RpcError(Code.internal, `grpc: failed to decompress the received message: ${reason}`);
  }
}

/** Compresses off the main thread. */
export function compress(message: Uint8Array): Promise<Uint8Array> {
  return promisify(loadZlib().gzip)(message, BEST_SPEED);
}
