/**
 * Tries all orders. It is slow but obviously correct, and serves as the reference for `linearize.ts` on short
 * histories.
 */
import type { Operation } from "./history.ts";
import { ABSENT, type Register, step } from "./register.ts";

/**
 * Whether any order of the operations is valid.
 * @param operations The operations on one key.
 */
export function isPossible(operations: readonly Operation[], register: Register = ABSENT): boolean {
  if (operations.every(({ returned }) => returned === Infinity)) return true;
  return operations.some((operation) => {
    const others = operations.filter((other) => other !== operation);
    if (others.some(({ returned }) => returned < operation.called)) return false;
    const after = step(register, operation.call, operation.outcome);
    return after !== undefined && isPossible(others, after);
  });
}
