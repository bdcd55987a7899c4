/**
 * Decodes metadata whose name ends in `-bin`: base64 with optional padding. Pure. Source: gRPC `doc/PROTOCOL-HTTP2.md`.
 */
import { decodeBase64 } from "#lib/bytes/base64.ts";

/** Returns the decoded bytes, or undefined if the text is not valid base64. */
export function decodeBinary(text: string): Uint8Array | undefined {
  // Padding must be correct if it is present.
  return decodeBase64(text.endsWith("=") ? text : text.padEnd(Math.ceil(text.length / 4) * 4, "="));
}
