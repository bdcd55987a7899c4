/** Parses 64-bit hexadecimal ids from the command line. Pure. */
import { goQuote } from "#lib/go/quote.ts";
import { rejectArguments } from "./exit.ts";

const SIGNED_MAX = 2n ** 63n - 1n;
const UNSIGNED_MAX = 2n ** 64n - 1n;

/** Parses a lease ID, which is signed. @param prefix The start of the error message. @throws CtlError */
export function parseLeaseId(text: string, prefix = "bad lease ID arg"): bigint {
  return parse(text, "ParseInt", SIGNED_MAX, (why) =>
    rejectArguments(`${prefix} (${why}), expecting ID in Hex`),
  );
}

/** Parses a member ID, which is unsigned. @param fail Receives Go's description of invalid text. */
export function parseMemberId(text: string, fail: (why: string) => never): bigint {
  return parse(text, "ParseUint", UNSIGNED_MAX, fail);
}

function parse(text: string, name: string, max: bigint, fail: (why: string) => never): bigint {
  const [, sign = "", digits = ""] = /^([+-]?)([0-9a-f]+)$/i.exec(text) ?? [];
  if (digits === "" || (sign !== "" && name === "ParseUint"))
    return fail(`strconv.${name}: parsing ${goQuote(text)}: invalid syntax`);
  const value = BigInt(`0x${digits}`);
  if (value > max) return fail(`strconv.${name}: parsing ${goQuote(text)}: value out of range`);
  return sign === "-" ? -value : value;
}
