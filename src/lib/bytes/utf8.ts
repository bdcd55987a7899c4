/**
 * UTF-8 encoding and decoding. Pure.
 *
 * TextEncoder and TextDecoder have no side effects. They are declared here because pure files compile without platform
 * types.
 */
interface Encoder {
  encode(text: string): Uint8Array;
}
interface Decoder {
  decode(bytes: Uint8Array): string;
}
declare const TextEncoder: new () => Encoder;
declare const TextDecoder: new (label: string, options: { readonly ignoreBOM: boolean }) => Decoder;

const encoder = new TextEncoder();
// etcd treats a byte order mark as an ordinary character.
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Up to this length, appending characters one by one is faster than calling the decoder. */
const SHORT_BYTES = 48;

/** Encodes text as UTF-8. A lone surrogate becomes U+FFFD. */
export function utf8Encode(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Decodes `bytes[start, end)`. Invalid UTF-8 becomes U+FFFD. */
export function utf8Decode(bytes: Uint8Array, start = 0, end = bytes.length): string {
  if (end - start <= SHORT_BYTES) {
    let text = "";
    for (let at = start; at < end; at += 1) {
      const byte = bytes[at] ?? 0x80;
      if (byte >= 0x80) return decoder.decode(bytes.subarray(start, end));
      text += String.fromCharCode(byte);
    }
    return text;
  }
  return decoder.decode(bytes.subarray(start, end));
}
