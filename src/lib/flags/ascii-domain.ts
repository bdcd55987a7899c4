/** International domain names, which DNS and certificates only know in their `xn--` form (RFC 5890). */
import { domainToASCII } from "node:url";

/** Returns advice that names the ASCII form, or undefined if the text is not an international domain name. */
export function adviseAsciiDomain(text: string): string | undefined {
  const ascii = domainToASCII(text);
  const isInternational = /[^ -~]/.test(text) && /^[\w*.-]+$/.test(ascii) && !/[/?#]/.test(text);
  return isInternational ? `write an international name in its ASCII form: ${ascii}` : undefined;
}
