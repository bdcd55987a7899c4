import { expect, test } from "vitest";
import { assert, must, unreachable } from "#lib/assert.ts";
import { InvariantError } from "#lib/errors.ts";

test("an assertion that holds does not build its message", () => {
  let built = 0;
  const message = (): string => `built ${++built}`;
  assert(true, message);
  expect(must(0, message)).toBe(0);
  expect(must("", message)).toBe("");
  expect(built).toBe(0);
});

test("a failed assert or must throws an InvariantError", () => {
  expect(() => assert(false, () => "applied <= committed")).toThrow(InvariantError);
  expect(() => must(undefined, () => "entry 7 is in the log")).toThrow("entry 7 is in the log");
  expect(() => must(null, () => "entry 7 is in the log")).toThrow(InvariantError);
});

test("unreachable throws with the unhandled value", () => {
  expect(() => unreachable({ type: "new" } as never)).toThrow('unhandled case {"type":"new"}');
});
