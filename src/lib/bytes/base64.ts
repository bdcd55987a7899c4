/**
 * Decodes padded base64 like Go's `base64.StdEncoding`, which skips line breaks and rejects any other character outside
 * the alphabet. Pure. Source: RFC 4648 §4.
 */

/** Returns undefined for invalid base64, which `Buffer` would decode as far as it can. */
export function decodeBase64(text: string): Uint8Array | undefined {
  const digits = text.replaceAll(/[\r\n]/g, "");
  if (digits.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(digits)) return undefined;
  return new Uint8Array(Buffer.from(digits, "base64"));
}
