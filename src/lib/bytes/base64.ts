/**
 * Decodes padded base64 like Go's `base64.StdEncoding`, which skips line breaks and rejects any other character outside
 * the alphabet. Pure. Source: RFC 4648 §4.
 */

const ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** Returns undefined for invalid base64. */
export function decodeBase64(text: string): Uint8Array | undefined {
  const digits = text.replaceAll(/[\r\n]/g, "");
  if (digits.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(digits)) return undefined;
  const padding = digits.endsWith("==") ? 2 : Number(digits.endsWith("="));
  const bytes = new Uint8Array((digits.length / 4) * 3 - padding);
  let at = 0;
  for (let from = 0; from < digits.length; from += 4) {
    let group = 0;
    for (let i = from; i < from + 4; i += 1)
      group = group * 64 + Math.max(0, ALPHABET.indexOf(digits[i] ?? ""));
    for (let shift = 16; shift >= 0 && at < bytes.length; shift -= 8) bytes[at++] = (group >> shift) & 0xff;
  }
  return bytes;
}
