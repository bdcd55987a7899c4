import { expect, test } from "vitest";
import { newTokenPrefix } from "#node/api/v3/auth.ts";

test("a token prefix is 16 random letters", () => {
  const prefixes = new Set(Array.from({ length: 100 }, () => newTokenPrefix()));
  expect(prefixes.size).toBe(100);
  for (const prefix of prefixes) expect(prefix).toMatch(/^[a-zA-Z]{16}$/);
});
