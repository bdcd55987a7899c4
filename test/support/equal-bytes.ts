/** Makes `toEqual` fast for byte arrays. */
import { expect } from "vitest";

/** Recognizes equal byte arrays natively, because vitest compares them one byte at a time. Other values are left to vitest. */
function equalBytes(a: unknown, b: unknown): true | undefined {
  const isComparable = a instanceof Uint8Array && b instanceof Uint8Array && a.constructor === b.constructor;
  return isComparable && Buffer.compare(a, b) === 0 ? true : undefined;
}

expect.addEqualityTesters([equalBytes]);
