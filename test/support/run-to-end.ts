/** Runs a sliced computation without pauses and returns its result. */
export function runToEnd<T>(slices: Generator<void, T, void>): T {
  let step = slices.next();
  while (step.done !== true) step = slices.next();
  return step.value;
}
