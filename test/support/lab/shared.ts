/** Programs that the tests of one file share, because starting them costs more than using them. */
import { afterAll } from "vitest";
import { Lab } from "./lab.ts";

/**
 * Call this at the top level of a test file or a suite. Tests must not change anything that another test can observe.
 * @returns a function that calls `start` on first use. The programs run until the last of these tests has ended.
 */
export function shareAcrossTests<T>(start: (lab: Lab) => Promise<T>): (user: Lab) => Promise<T> {
  let owner: Lab | undefined;
  let started: Promise<T> | undefined;
  afterAll(() => owner?.close());
  return (user) => {
    owner ??= new Lab();
    user.includeTailsFrom(owner);
    return (started ??= start(owner));
  };
}
