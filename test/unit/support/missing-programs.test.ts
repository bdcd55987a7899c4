import { expect, test, vi } from "vitest";
import { type Found, findProgram, requireFound } from "#test/support/lab/binaries.ts";

const context = {
  skip(reason: string): never {
    throw new Error(`skipped, because ${reason}`);
  },
};
const absent = findProgram("dig", []);

test("a test whose program is missing is skipped with the reason", () => {
  vi.stubEnv("TEST_REQUIRE_PROGRAMS", undefined);
  expect(() => requireFound(context, absent)).toThrow("skipped, because dig is not installed");
});

test("with TEST_REQUIRE_PROGRAMS, a missing program fails its test unless it is optional", () => {
  vi.stubEnv("TEST_REQUIRE_PROGRAMS", "true");
  const optional: Found<string> = { type: "missing", reason: "etcd 3.7 is not here", isOptional: true };
  expect(() => requireFound(context, absent)).toThrow(/^dig is not installed; .* run \.ci\/install$/);
  expect(() => requireFound(context, optional)).toThrow("skipped, because etcd 3.7 is not here");
  expect(requireFound(context, { type: "found", value: "/bin/dig" })).toBe("/bin/dig");
});
