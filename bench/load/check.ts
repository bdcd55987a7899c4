/** Checks of responses. An error is usually quicker than a result, so a server that fails would otherwise look fast. */
import { EnvironmentError } from "#lib/errors.ts";

const EXCERPT_LENGTH = 200;

/** @throws EnvironmentError if the values differ. */
export function checkEqual<T extends string | number | bigint | boolean>(
  what: string,
  seen: T,
  expected: T,
): void {
  if (seen !== expected)
    throw new EnvironmentError("benchmark_failed", `${what}: ${seen} instead of ${expected}`);
}

/** @throws EnvironmentError if the value is too small. */
export function checkAtLeast(what: string, seen: number, least: number): void {
  if (!(seen >= least))
    throw new EnvironmentError("benchmark_failed", `${what}: ${seen} instead of at least ${least}`);
}

/** @throws EnvironmentError unless the text contains `part` exactly `times` times, or at all if that is left out. */
export function checkContains(text: string, part: string, times?: number): void {
  let found = 0;
  for (let at = text.indexOf(part); at !== -1; at = text.indexOf(part, at + part.length)) found++;
  if (times === undefined ? found > 0 : found === times) return;
  const [quotedText, quotedPart] = [text, part].map((each) => JSON.stringify(each.slice(0, EXCERPT_LENGTH)));
  throw new EnvironmentError(
    "benchmark_failed",
    `${quotedText} contains ${quotedPart} ${found} times instead of ${times ?? "at least 1"}`,
  );
}
