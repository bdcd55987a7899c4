/** UTF-8 encoding and decoding. Pure. */

const encoder = new TextEncoder();
// etcd treats a byte order mark as an ordinary character.
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Encodes text as UTF-8. A lone surrogate becomes U+FFFD. */
export function utf8Encode(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Decodes `bytes[start, end)`. Invalid UTF-8 becomes U+FFFD. */
export function utf8Decode(bytes: Uint8Array, start = 0, end = bytes.length): string {
  return decoder.decode(bytes.subarray(start, end));
}
