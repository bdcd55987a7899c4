/** Metadata of bytes, under names that end in `-bin`: base64, padded or not. Pure. Source: gRPC `doc/PROTOCOL-HTTP2.md`. */
import { decodeBase64 } from "../../lib/base64.ts";

/** @returns undefined where the text is no base64. */
export function decodeBinary(text: string): Uint8Array | undefined {
  // Padding has to be right where there is any.
  return decodeBase64(text.endsWith("=") ? text : text.padEnd(Math.ceil(text.length / 4) * 4, "="));
}
