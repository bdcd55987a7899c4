/** A cheap equivalent of fast-check's string unit "binary", which first builds a map of a million entries. */
import { nat } from "fast-check";

const FIRST_SURROGATE = 0xd800;
const SURROGATES = 0x800;

/** fast-check needs this inverse to mix in strings such as `__proto__`. */
function indexOf(text: unknown): number {
  const code = typeof text === "string" && text.isWellFormed() ? text.codePointAt(0) : undefined;
  if (code === undefined || String.fromCodePoint(code) !== text) throw new Error("not a single code point");
  return code < FIRST_SURROGATE ? code : code - SURROGATES;
}

/** Any code point except a surrogate. */
export const codePoint = nat(0x10ffff - SURROGATES).map(
  (index) => String.fromCodePoint(index < FIRST_SURROGATE ? index : index + SURROGATES),
  indexOf,
);
