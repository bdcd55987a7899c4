/** Percent-encodes a status text for the `grpc-message` header. Pure. Source: gRPC `doc/PROTOCOL-HTTP2.md`. */
import { utf8Encode } from "#lib/bytes/utf8.ts";

const PLAIN = /^[ -$&-~]*$/;

export function percentEncode(text: string): string {
  if (PLAIN.test(text)) return text;
  let encoded = "";
  for (const byte of utf8Encode(text)) {
    const char = String.fromCharCode(byte);
    encoded += PLAIN.test(char) ? char : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return encoded;
}
