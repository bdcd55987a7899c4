/**
 * Decodes padded base64 like Go's `base64.StdEncoding`, which skips line breaks and rejects any other character outside
 * the alphabet. Pure. Source: RFC 4648 §4.
 */

import { encodeLatin1 } from "./latin1.ts";

/**
 * Declared here because pure files compile without platform types. `atob` accepts spaces and missing padding, so the
 * input is checked first.
 */
declare const atob: (digits: string) => string;

/** Returns undefined for invalid base64. */
export function decodeBase64(text: string): Uint8Array | undefined {
  const digits = text.replaceAll(/[\r\n]/g, "");
  if (digits.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(digits)) return undefined;
  return encodeLatin1(atob(digits));
}
